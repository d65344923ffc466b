/** The cells that a search looks at, against measuring every member. */
import assert from 'node:assert/strict';
import { type Area, distanceInside, scoresAround } from '../../../src/values/geo/area.ts';
import { cellAt, LATITUDE_MAX, LONGITUDE_MAX, type Position, positionOf } from '../../../src/values/geo/cell.ts';
import { polygonOf } from '../../../src/values/geo/polygon.ts';
import { SeededRandom } from '../../doubles/seeded-random.ts';

const AREAS = 3_000;
const MEMBERS_EACH = 60;

describe('the cells around an area', () => {
  it('hold every member inside it, once', () => {
    const random = new SeededRandom(1);
    const share = (): number => random.u32() / 2 ** 32;
    /** Often at the edges of the map: at 180 degrees, and near the poles. */
    const coordinate = (max: number): number => {
      const kind = random.u32() % 8;
      if (kind === 0) return random.u32() % 2 === 0 ? max : -max;
      return kind < 3 ? (random.u32() % 2 === 0 ? 1 : -1) * max * (1 - share() ** 4 / 10) : (share() * 2 - 1) * max;
    };
    const near = (degrees: number, spread: number, max: number): number =>
      Math.max(-max, Math.min(max, degrees + (share() * 2 - 1) * spread));
    let insideCount = 0;
    for (let i = 0; i < AREAS; i++) {
      const center = { longitude: coordinate(LONGITUDE_MAX), latitude: coordinate(LATITUDE_MAX) };
      const size = (): number => 10 ** (share() * 7.5);
      const eastward = size();
      const isBox = i % 2 === 0;
      const area: Area = { center, shape: isBox ? 'box' : 'circle', eastward, northward: isBox ? size() : eastward };
      const ranges = scoresAround(area);
      for (let j = 0; j < MEMBERS_EACH; j++) {
        const member: Position =
          j % 4 === 0
            ? { longitude: coordinate(LONGITUDE_MAX), latitude: coordinate(LATITUDE_MAX) }
            : {
                longitude: near(center.longitude, (area.eastward / 50_000) * (1 + (j % 3) * 4), LONGITUDE_MAX),
                latitude: near(center.latitude, area.northward / 100_000, LATITUDE_MAX),
              };
        const score = cellAt(member);
        const isInside = distanceInside(area, positionOf(score)) !== undefined;
        const foundCount = ranges.filter(({ from, to }) => score >= from && score < to).length;
        if (isInside) insideCount++;
        if (foundCount !== 1 && (isInside || foundCount > 1)) assert.fail(JSON.stringify({ area, member, foundCount }));
      }
    }
    assert.ok(insideCount > (AREAS * MEMBERS_EACH) / 5, `only ${insideCount} members lay inside`);
  });

  it('hold every member inside a polygon of any size, once', () => {
    const random = new SeededRandom(2);
    const near = (degrees: number, spread: number, max: number): number =>
      Math.max(-max, Math.min(max, degrees + (random.u32() / 2 ** 31 - 1) * spread));
    const around = ({ longitude, latitude }: Position, spread: number): Position => ({
      longitude: near(longitude, spread * 2, LONGITUDE_MAX),
      latitude: near(latitude, spread, LATITUDE_MAX),
    });
    let insideCount = 0;
    for (let i = 0; i < AREAS; i++) {
      const [middle, spread] = [around({ longitude: 0, latitude: 0 }, 95), 200 / 4 ** (i % 8)];
      const area = polygonOf(Array.from({ length: 3 + (i % 5) }, () => around(middle, spread)));
      const ranges = scoresAround(area);
      for (let j = 0; j < MEMBERS_EACH / 3; j++) {
        const score = cellAt(around(middle, spread));
        if (distanceInside(area, positionOf(score)) === undefined) continue;
        insideCount++;
        const foundCount = ranges.filter(({ from, to }) => score >= from && score < to).length;
        if (foundCount !== 1) assert.fail(JSON.stringify({ area, score, foundCount }));
      }
    }
    assert.ok(insideCount > AREAS, `only ${insideCount} members lay inside`);
  });

  it('are few for a small area', () => {
    const center = { longitude: 13.4, latitude: 52.5 };
    const ranges = scoresAround({ center, shape: 'circle', eastward: 1000, northward: 1000 });
    const cells = ranges.slice(0, -1).reduce((sum, { from, to }) => sum + to - from, 0);
    assert.ok(ranges.length <= 10 && cells < 2 ** 52 / 10 ** 7, `${cells} cells`);
  });
});
