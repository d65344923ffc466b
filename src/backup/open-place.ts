/** Finds the place that a command line or a setting names. */
import { DirectoryPlace } from './directory-place.ts';
import type { Place } from './place.ts';
import { type Environment, type PlaceOptions, s3OptionsOf } from './s3-options.ts';

export async function openPlace(name: string, options: PlaceOptions, environment: Environment): Promise<Place> {
  const s3 = s3OptionsOf(name, options, environment);
  if (s3 === null) return new DirectoryPlace(name);
  const { S3Place } = await import('./s3-place.ts');
  return new S3Place(s3);
}
