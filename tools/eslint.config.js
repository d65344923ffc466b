/**
 * Lint rules that find mistakes: unhandled promises, ignored errors, `any` and incomplete switches. The rules that
 * depend on the layer of a file come from layers.js, and Biome does the formatting. Patterns are relative to the
 * project's root.
 */
import { dirname } from 'node:path';
import tseslint from 'typescript-eslint';
import { noIgnoredError, noPrivateAccessor } from './eslint-rules.js';
import { layerLintConfigs } from './layers.js';

export default tseslint.config(
  {
    ignores: ['dist/', 'node_modules/', 'coverage/', 'compat/comparisons/clients/', '**/*.js', '**/*.cjs', '**/*.mjs'],
  },
  ...tseslint.configs.strictTypeChecked,
  {
    // One program for all folders, so that the types of src/ are computed only once.
    languageOptions: {
      parserOptions: { project: 'tools/tsconfig.lint.json', tsconfigRootDir: dirname(import.meta.dirname) },
    },
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      eqeqeq: 'error',
      'no-param-reassign': 'off',
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true, allowDefaultCaseForExhaustiveSwitch: true },
      ],
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/no-import-type-side-effects': 'error',
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true, allowNullish: false, allowAny: false, allowNever: true },
      ],
      // `() => items.push(x)` as a callback is plain; what returns a promise is caught by no-floating-promises.
      '@typescript-eslint/no-confusing-void-expression': 'off',
      // A default for what the compiler cannot see to be there (noUncheckedIndexedAccess) is no mistake.
      '@typescript-eslint/no-unnecessary-condition': ['error', { allowConstantLoopConditions: true }],
      // The compiler forbids enums (erasableSyntaxOnly), and this rule is slow.
      '@typescript-eslint/no-unsafe-enum-assignment': 'off',
      // An interface with one method, and a class of static facts, read well enough.
      '@typescript-eslint/no-extraneous-class': 'off',
      '@typescript-eslint/no-unused-vars': ['error', { args: 'none', ignoreRestSiblings: true }],
      // Replies to a user's mistake are thrown without a stack: ReplyError and NotResident are no Errors, for speed.
      '@typescript-eslint/only-throw-error': 'off',
      '@typescript-eslint/prefer-promise-reject-errors': 'off',
    },
  },
  {
    files: ['src/**/*.ts'],
    plugins: { kahuna: { rules: { 'no-ignored-error': noIgnoredError, 'no-private-accessor': noPrivateAccessor } } },
    rules: { 'kahuna/no-ignored-error': 'error', 'kahuna/no-private-accessor': 'error' },
  },
  ...layerLintConfigs,
  // Tests skip most rules that need types, but an unawaited promise could make a failing test pass.
  {
    files: ['test/**/*.ts', 'compat/**/*.ts'],
    rules: {
      ...tseslint.configs.disableTypeChecked.rules,
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/await-thenable': 'error',
      '@typescript-eslint/no-explicit-any': 'off',
      '@typescript-eslint/no-non-null-assertion': 'off',
    },
  },
);
