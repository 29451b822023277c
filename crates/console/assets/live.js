// Keeps a page up to date: its own address sends the new content as events.
// @ts-check

/** Seconds until a browser tries again that the server has refused. */
const RETRY = 15;

/** Seconds without a connection before the page says so. The server ends one from time to time. */
const PATIENCE = 5;

/**
 * Shows times in the reader's time zone.
 * @param {ParentNode} root
 */
export function localTimes(root) {
  const format = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "medium" });
  for (const time of root.querySelectorAll("time")) {
    const moment = new Date(time.dateTime);
    if (!Number.isNaN(moment.getTime())) time.textContent = format.format(moment);
  }
}

/**
 * Says that the session is over. The login has a tab of its own, so that this page keeps what somebody has typed.
 * @returns {(string | Node)[]}
 */
export function loggedOut() {
  const link = document.createElement("a");
  link.href = location.pathname + location.search;
  link.target = "_blank";
  link.textContent = "Log in in a new tab";
  return ["You are logged out. ", link];
}

/** Follows the server while somebody sees the page. */
export function live() {
  const main = document.querySelector("main[data-live]");
  const state = document.getElementById("connection");
  if (!main || !state) return;
  /** @type {EventSource | undefined} */
  let source;
  /** @type {number | undefined} */
  let retry;
  /** @type {number | undefined} */
  let warning;
  /** @param {...(string | Node)} text */
  const say = (...text) => {
    clearTimeout(warning);
    warning = undefined;
    state.replaceChildren(...text);
  };
  const stop = () => {
    source?.close();
    source = undefined;
    clearTimeout(retry);
  };
  // The browser does not tell why it was refused. Without room for one more open page, the page is loaded now and then.
  const ask = async () => {
    const answer = await fetch(location.href, { redirect: "manual" }).catch(() => undefined);
    if (answer?.type === "opaqueredirect") return say(...loggedOut());
    const page = answer && new DOMParser().parseFromString(await answer.text(), "text/html");
    const next = page?.querySelector("main");
    if (!answer?.ok || !next) {
      const why = next?.querySelector("[role=alert]")?.textContent ?? "no connection";
      return say(`This page may be out of date: ${why}`);
    }
    localTimes(next);
    update(main, next);
    say();
  };
  const begin = () => {
    stop();
    if (document.hidden) return;
    const events = new EventSource(location.href);
    source = events;
    events.onopen = () => say();
    events.onmessage = (event) => {
      const template = document.createElement("template");
      template.innerHTML = JSON.parse(event.data);
      localTimes(template.content);
      update(main, template.content);
    };
    events.onerror = () => {
      // Otherwise the browser tries again by itself.
      if (events.readyState === EventSource.CLOSED) {
        retry = setTimeout(begin, RETRY * 1000);
        ask();
      } else {
        warning ??= setTimeout(() => say("This page may be out of date: no connection"), PATIENCE * 1000);
      }
    };
  };
  // A hidden page costs the server nothing, and leaves the browser its few connections.
  document.addEventListener("visibilitychange", begin);
  addEventListener("pagehide", stop);
  addEventListener("pageshow", (event) => event.persisted && begin());
  begin();
}

/**
 * Makes the children of one element like those of another, and leaves alone what is the same. So the focus, open
 * details and what somebody types stay.
 * @param {Node} old
 * @param {Node} next
 */
export function update(old, next) {
  const wanted = [...next.childNodes];
  for (const [at, node] of wanted.entries()) {
    const there = old.childNodes[at];
    if (!there) old.appendChild(node);
    else if (there.nodeType !== node.nodeType || there.nodeName !== node.nodeName) old.replaceChild(node, there);
    else if (there instanceof Element && node instanceof Element) updateElement(there, node);
    else if (there.nodeValue !== node.nodeValue) there.nodeValue = node.nodeValue;
  }
  while (old.childNodes.length > wanted.length) old.lastChild?.remove();
}

/**
 * @param {Element} old
 * @param {Element} next
 */
function updateElement(old, next) {
  if (old.hasAttribute("data-mine") && next.hasAttribute("data-mine")) return;
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  for (const { name } of [...old.attributes]) {
    const isOpened = name === "open" && old instanceof HTMLDetailsElement;
    if (!next.hasAttribute(name) && !isOpened) old.removeAttribute(name);
  }
  update(old, next);
}
