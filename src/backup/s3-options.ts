/** Reads the name of an S3 target. Endpoint and credentials come from options and variables, nowhere else. */
import type { S3Options } from './s3-target.ts';

export interface TargetOptions {
  readonly s3Endpoint?: string;
  readonly s3Region?: string;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** Null for a directory. Throws an Error without secrets if something is wrong or missing. */
export function s3OptionsOf(name: string, options: TargetOptions, environment: Environment): S3Options | null {
  if (name !== '' && !name.includes('://')) return null;
  const [, bucket, path = ''] = /^s3:\/\/(\w[\w.-]*)(\/.*)?$/.exec(name) ?? [];
  const steps = path.split('/').filter((step) => step !== '');
  if (bucket === undefined || steps.some((step) => step === '.' || step === '..'))
    throw new Error('a backup target is a directory, or s3://BUCKET/PREFIX');
  return {
    endpoint: endpointOf(options.s3Endpoint ?? environment['AWS_ENDPOINT_URL'] ?? ''),
    bucket,
    prefix: steps.map((step) => `${step}/`).join(''),
    region: options.s3Region ?? environment['AWS_REGION'] ?? 'us-east-1',
    accessKeyId: credential(environment, 'AWS_ACCESS_KEY_ID'),
    secretAccessKey: credential(environment, 'AWS_SECRET_ACCESS_KEY'),
    ...(environment['AWS_SESSION_TOKEN'] ? { sessionToken: credential(environment, 'AWS_SESSION_TOKEN') } : {}),
  };
}

function endpointOf(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url === null || !/^https?:$/.test(url.protocol) || url.username + url.password + url.search !== '')
    throw new Error(
      'an S3 target needs AWS_ENDPOINT_URL, or --s3-endpoint of kahuna-cli, in the form https://HOST[:PORT]',
    );
  return url;
}

/** Checked here, because the error about a bad header would show the value. */
function credential(environment: Environment, name: string): string {
  const value = environment[name] ?? '';
  if (!/^[ -~]+$/.test(value)) throw new Error(`an S3 target needs the variable ${name}, in printable ASCII`);
  return value;
}
