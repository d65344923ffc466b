/** Converts between the encoded answers of a log and objects that a test can compare. */
import { decode, encode } from '../../src/base/schema.ts';
import { CARRIED_ANSWERS } from '../../src/partition/records/carried-answers.ts';
import { answersOf, RECORDED_ANSWERS } from '../../src/partition/records/entry-format.ts';

export const runOf = (answers) => ({ count: answers.length, bytes: encode(RECORDED_ANSWERS, answers).subarray(4) });

export const answersIn = (run) => decode(RECORDED_ANSWERS, encode(CARRIED_ANSWERS, run).subarray(1));

export const decodeAnswers = (entry) => answersIn(answersOf(entry));
