/** Lint rules of this project, for what no published rule checks. */

/** True unless the handler declares a variable for the error and reads it. */
function ignoresError(sourceCode, handler, parameter) {
  if (parameter === null || parameter === undefined) return true;
  const [start, end] = parameter.range;
  return !sourceCode
    .getDeclaredVariables(handler)
    .filter(({ identifiers }) => identifiers.some(({ range }) => range[0] >= start && range[1] <= end))
    .some(({ references }) => references.some((reference) => reference.isRead() && !isVoided(reference)));
}

function isVoided({ identifier: { parent } }) {
  return parent.type === 'UnaryExpression' && parent.operator === 'void';
}

/** The position of the rejection handler among the arguments of a promise's methods. */
const HANDLER_POSITIONS = new Map([
  ['catch', 0],
  ['then', 1],
]);

/** A handler that does not look at its error also hides assertion failures, and the program goes on in a broken state. */
const noIgnoredError = {
  meta: {
    type: 'problem',
    schema: [],
    messages: {
      ignored:
        'This handler ignores its error. Handle the errors that you expect and rethrow the others (see rethrowIfBug). ' +
        'If other code receives the same rejection, use whenSettled.',
    },
  },
  create(context) {
    const check = (handler, parameter) => {
      if (ignoresError(context.sourceCode, handler, parameter)) context.report({ node: handler, messageId: 'ignored' });
    };
    return {
      CatchClause(clause) {
        check(clause, clause.param);
      },
      'CallExpression[callee.type="MemberExpression"]'(call) {
        const handler = call.arguments[HANDLER_POSITIONS.get(call.callee.property.name)];
        if (handler?.type === 'ArrowFunctionExpression' || handler?.type === 'FunctionExpression') {
          check(handler, handler.params[0]);
        }
      },
    };
  },
};

/** Even optimized code calls into V8's runtime for each use of a private getter or setter. */
const noPrivateAccessor = {
  meta: { type: 'problem', schema: [], messages: { slow: 'A private accessor is slow. Use a method.' } },
  create: (context) => ({
    'MethodDefinition[kind=/^[gs]et$/] > PrivateIdentifier.key': (node) => context.report({ node, messageId: 'slow' }),
  }),
};

export default {
  meta: { name: 'kahuna' },
  rules: { 'no-ignored-error': noIgnoredError, 'no-private-accessor': noPrivateAccessor },
};
