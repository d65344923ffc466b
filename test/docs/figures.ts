/** Draws the figures of the manual as SVG. The charts show tables of the benchmark page, so the two cannot disagree. */
const WIDTH = 720;
const [BLUE, ORANGE, GREEN, RED, GRAY] = ['#0969da', '#d97c0b', '#1a7f37', '#cf222e', '#6e7781'];

type Row = Readonly<Record<string, string>>;

export const FIGURES = {
  'docs/images/latency.svg': latencyChart,
  'docs/images/throughput.svg': throughputChart,
  'docs/images/fenced-write.svg': fencedWriteTimeline,
};

function text(x: number, y: number, words: string, attributes = ''): string {
  return `<text x="${x}" y="${y}" ${attributes}>${words.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</text>`;
}

function bar(x: number, y: number, width: number, color: string): string {
  return `<rect x="${x}" y="${y}" width="${width}" height="16" rx="2" fill="${color}"/>`;
}

/** The background keeps a figure readable on a dark page. */
function figure(title: string, height: number, shapes: readonly string[]): string {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}"`,
    'role="img" font-family="system-ui, sans-serif" font-size="13" fill="#1f2328">',
    '<!-- To regenerate: npm run figures -->',
    `<title>${title}</title>`,
    `<rect x="0.5" y="0.5" width="${WIDTH - 1}" height="${height - 1}" rx="8" fill="#f6f8fa" stroke="#d0d7de"/>`,
    text(20, 30, title, 'font-size="15" font-weight="600"'),
    ...shapes,
    '</svg>\n',
  ].join('\n');
}

/** The first table below a heading. */
function tableOf(page: string, heading: string): Row[] {
  const [table] = /(?:^\|.*\n)+/m.exec(page.split(`# ${heading}\n`)[1]) ?? [''];
  const [headers, , ...rows] = table
    .trim()
    .split('\n')
    .map((line) => line.replaceAll('`', '').split(/ *\| */));
  return rows.map((cells) => Object.fromEntries(headers.map((header, i) => [header, cells[i]])));
}

/** Each row gets one bar for each of two columns. */
function barChart(
  title: string,
  rows: readonly Row[],
  columns: readonly string[],
  label: (row: Row) => string,
): string {
  const [left, top, longest, rowHeight] = [290, 76, 360, 46];
  const highest = Math.max(...rows.flatMap((row) => columns.map((column) => Number.parseFloat(row[column]))));
  const shapes = rows.map((row, at) => text(left - 10, top + at * rowHeight + 21, label(row), 'text-anchor="end"'));
  for (const [i, column] of columns.entries()) {
    const color = [BLUE, ORANGE][i];
    shapes.push(bar(left + 170 * i, 46, 16, color), text(left + 170 * i + 22, 59, column));
    for (const [at, row] of rows.entries()) {
      const y = top + at * rowHeight + 18 * i;
      const width = Math.round((longest * Number.parseFloat(row[column])) / highest);
      shapes.push(bar(left, y, width, color), text(left + width + 6, y + 13, row[column]));
    }
  }
  return figure(title, top + rows.length * rowHeight + 6, shapes);
}

function latencyChart(page: string): string {
  return barChart(
    'Time to acquire a lock, at 1,000 locks per second',
    tableOf(page, 'Latency of locks'),
    ['p50', 'p99'],
    (row) => `${row['Server']}${row['Other writes per second'] === '0' ? '' : ', beside writes'}`,
  );
}

function throughputChart(page: string): string {
  return barChart(
    'Throughput of Kahuna',
    tableOf(page, 'Throughput'),
    ['Relative to Redis', 'Relative to the floor'],
    (row) => `${row['Nodes'] === '1' ? 'One node' : 'Three nodes'}: ${row['Workload']}`,
  );
}

/** The owners and tokens are those of the guide to locks. */
function fencedWriteTimeline(): string {
  const [first, server, second] = [70, 160, 250];
  const lane = (y: number, name: string): string =>
    `${text(20, y + 4, name, 'font-weight="600"')}<path d="M100 ${y}H700m-7 -4l7 4l-7 4" fill="none" stroke="${GRAY}"/>`;
  const span = (y: number, [from, to]: readonly number[], color: string, words: string): string =>
    bar(from, y - 8, to - from, color) + text((from + to) / 2, y + 4, words, 'text-anchor="middle" fill="#fff"');
  const request = (y: number, x: number, color: string, [asked, answered]: readonly string[]): string => {
    const sign = Math.sign(server - y);
    const middle = (y + server) / 2;
    const path = `M${x} ${y}V${server - 10 * sign}m-4 ${-7 * sign}l4 ${7 * sign}l4 ${-7 * sign}`;
    return [
      `<path d="${path}" fill="none" stroke="${color}" stroke-width="2"/>`,
      text(x + 8, middle - 4, asked),
      text(x + 8, middle + 14, answered, `fill="${color}" font-weight="600"`),
    ].join('');
  };
  return figure('A fencing token stops the late write of a paused owner', 290, [
    lane(first, 'worker-1'),
    lane(server, 'Kahuna'),
    lane(second, 'worker-2'),
    text(700, second + 22, 'time', `text-anchor="end" fill="${GRAY}"`),
    span(first, [190, 550], GRAY, 'The process is paused, and its lease expires.'),
    span(server, [120, 310], BLUE, 'Lease of worker-1'),
    span(server, [340, 680], BLUE, 'Lease of worker-2'),
    request(first, 120, BLUE, ['ACQUIRE', 'token 2']),
    request(second, 340, BLUE, ['ACQUIRE', 'token 3']),
    request(second, 450, GREEN, ['Write with token 3', 'OK']),
    request(first, 565, RED, ['Write with token 2', 'FENCED']),
  ]);
}
