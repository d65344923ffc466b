/** The console's style sheet. Colours follow the system's scheme; on a narrow screen each row of a table becomes a card. */
export const STYLE = /* css */ `
:root {
  color-scheme: light dark;
  --page: #f3f5f7; --card: #fff; --rule: #d9dee4; --text: #1b232c; --quiet: #586472;
  --accent: #0b7285; --good: #1a7338; --warning: #985700; --bad: #c02532;
}
@media (prefers-color-scheme: dark) {
  :root {
    --page: #10151b; --card: #1a212a; --rule: #333e4b; --text: #e4e9ef; --quiet: #9aa7b6;
    --accent: #4cc7dc; --good: #62cf86; --warning: #f0b24f; --bad: #ff858c;
  }
}

* { box-sizing: border-box; }
[hidden], #problem:empty, .note:empty { display: none !important; }
body { margin: 0; background: var(--page); color: var(--text); font: 15px/1.45 system-ui, sans-serif; }
h1 { display: flex; align-items: center; gap: 8px; margin: 12px 0; font-size: 18px; }
h2 { margin: 0 0 6px; font-size: 15px; }
p { margin: 0; overflow-wrap: anywhere; }

header { display: flex; flex-wrap: wrap; align-items: center; gap: 0 32px; padding: 0 max(16px, 50% - 584px); }
header { background: var(--card); border-bottom: 1px solid var(--rule); }
nav { display: flex; gap: 24px; overflow-x: auto; white-space: nowrap; }
nav a { padding: 14px 0 12px; border-bottom: 2px solid transparent; color: var(--quiet); text-decoration: none; }
nav a[aria-current="true"] { border-color: var(--accent); color: var(--text); }
main { max-width: 1200px; margin: auto; padding: 16px; }
section, form, #problem { margin-bottom: 16px; padding: 14px 16px; background: var(--card); border: 1px solid var(--rule); border-radius: 8px; }
#problem { border-color: var(--bad); color: var(--bad); }
.stale section { opacity: 0.5; }
.note { color: var(--quiet); }

label { display: grid; flex: 1; gap: 4px; color: var(--quiet); font-size: 13px; }
input, button { padding: 8px 12px; border: 1px solid var(--rule); border-radius: 6px; font: inherit; font-size: 16px; }
input { width: 100%; background: var(--page); color: var(--text); }
button { background: var(--accent); color: var(--card); cursor: pointer; }
#logout { margin-left: auto; padding: 4px 12px; background: none; color: var(--quiet); font-size: 14px; }
#login { display: grid; gap: 16px; max-width: 360px; margin: 10vh auto; padding: 24px; }
#search { display: flex; align-items: end; gap: 10px; }
#database-field { flex: 0 0 70px; }

table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th { color: var(--quiet); font-size: 13px; font-weight: normal; text-align: left; }
th, td { padding: 7px 16px 7px 0; vertical-align: baseline; }
td { min-width: 96px; max-width: 520px; overflow: hidden; overflow-wrap: anywhere; white-space: pre-wrap; }
td:first-child { font-family: ui-monospace, monospace; }
tbody tr { border-top: 1px solid var(--rule); }
.good { color: var(--good); }
.warning { color: var(--warning); font-weight: 600; }
.bad { color: var(--bad); font-weight: 600; }

#charts { display: grid; grid-template-columns: repeat(auto-fit, minmax(280px, 1fr)); gap: 0 16px; }
svg { display: block; width: 100%; height: 120px; margin: 2px 0; overflow: visible; }
path { fill: none; stroke: currentColor; stroke-linecap: round; stroke-linejoin: round; vector-effect: non-scaling-stroke; }
.grid { color: var(--rule); }
.line { stroke-width: 2; }
.first { color: var(--accent); }
.second { color: var(--warning); stroke-dasharray: 4 5; }
.legend { display: flex; flex-wrap: wrap; gap: 0 20px; margin-bottom: 6px; }
.axis { display: flex; justify-content: space-between; color: var(--quiet); font-size: 12px; }

@media (max-width: 760px) {
  nav { order: 1; width: 100%; justify-content: space-between; gap: 10px; font-size: 14px; }
  thead { display: none; }
  tbody tr { display: flex; flex-wrap: wrap; padding: 6px 0; }
  td { min-width: 33%; padding: 3px 8px 3px 0; font-size: 14px; }
  td::before { content: attr(data-column); display: block; color: var(--quiet); font: 12px system-ui, sans-serif; }
  #charts[hidden] + #tables td:first-child { width: 100%; }
}
`;
