/** The error of `min-replicas-to-write`. */
import { ErrorReply } from './reply.ts';

export const NO_REPLICAS = new ErrorReply('NOREPLICAS Not enough good replicas to write.');
