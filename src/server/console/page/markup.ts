/** The console's one page. It holds no data, and its addresses are relative, so that a proxy may serve it under any path. */
export const MARKUP = /* html */ `<!doctype html>
<html lang="en">
<head>
  <meta charset="utf-8">
  <meta name="viewport" content="width=device-width, initial-scale=1">
  <title>Kahuna</title>
  <link rel="icon" href="icon.svg">
  <link rel="stylesheet" href="style.css">
  <script type="module" src="main.js"></script>
</head>
<body>
  <header>
    <h1><img src="icon.svg" alt="" width="24" height="24">Kahuna</h1>
    <nav id="views" hidden>
      <a href="#overview">Overview</a>
      <a href="#slow">Slow log</a>
      <a href="#keys" data-search>Keys</a>
      <a href="#locks" data-search>Locks</a>
      <a href="#sequences" data-search>Sequences</a>
    </nav>
    <button id="logout" hidden>Log out</button>
  </header>
  <main>
    <noscript>The console needs JavaScript.</noscript>
    <p id="problem" role="alert"></p>
    <form id="login" method="post">
      <label>User <input id="user" value="default" autocomplete="username" autocapitalize="none" required></label>
      <label>Password <input id="password" type="password" autocomplete="current-password" required autofocus></label>
      <button>Log in</button>
    </form>
    <form id="search" hidden>
      <label>Pattern <input id="pattern" placeholder="*" maxlength="500" autocapitalize="none" spellcheck="false"></label>
      <label id="database-field">Database <input id="database" type="number" min="0" value="0"></label>
      <button>Search</button>
    </form>
    <div id="charts" hidden>
      ${chart('rates', 'Commands a second')}
      ${chart('latencies', 'Latency')}
    </div>
    <div id="tables"></div>
    <button id="next" hidden>Next page</button>
  </main>
</body>
</html>
`;

export const ICON = /* html */ `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24">
  <rect width="24" height="24" rx="6" fill="#0b7285"/>
  <path d="M8 6v12M16 6l-6 6 6 6" fill="none" stroke="#fff" stroke-width="2.5" stroke-linecap="round"/>
</svg>
`;

function chart(id: string, title: string): string {
  return /* html */ `<section id="${id}">
    <h2>${title}</h2>
    <p class="legend"><span class="first"></span><span class="second"></span></p>
    <p class="axis top"></p>
    <svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label="${title} over time">
      <path class="grid" d="M0 0H100M0 50H100M0 100H100"/><path class="line second"/><path class="line first"/>
    </svg>
    <p class="axis"><span class="since"></span><span>now</span></p>
  </section>`;
}
