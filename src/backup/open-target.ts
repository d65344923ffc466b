/** Opens the backup target that a command line or a setting names. */
import type { RetryContext } from '../base/retry.ts';
import { DirectoryTarget } from './directory-target.ts';
import type { BackupTarget } from './target.ts';
import { type Environment, type TargetOptions, s3OptionsOf } from './s3-options.ts';

export async function openTarget(
  name: string,
  options: TargetOptions,
  environment: Environment,
  context: RetryContext,
): Promise<BackupTarget> {
  const s3 = s3OptionsOf(name, options, environment);
  if (s3 === null) return new DirectoryTarget(name, context.signal);
  const { S3Target } = await import('./s3-target.ts');
  return new S3Target(s3, context);
}
