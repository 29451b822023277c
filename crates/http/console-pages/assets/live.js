// Keeps a page up to date: its own address sends the new content as events.
// @ts-check

/** Seconds until a browser tries again that the server has refused. */
const RETRY = 15;

/**
 * The latest content of the lists that are held still.
 * @type {Map<Element, Element>}
 */
const waiting = new Map();

/**
 * Shows times in the reader's time zone.
 * @param {ParentNode} root
 */
export function localTimes(root) {
  const format = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "medium", hourCycle: "h23" });
  for (const time of root.querySelectorAll("time")) {
    const moment = new Date(time.dateTime);
    if (!Number.isNaN(moment.getTime())) time.textContent = format.format(moment);
  }
  /** @type {Record<string, Intl.DateTimeFormatOptions>} */
  const units = {
    second: { timeStyle: "medium", hourCycle: "h23" },
    minute: { timeStyle: "short", hourCycle: "h23" },
    day: { month: "short", day: "numeric" },
  };
  for (const label of root.querySelectorAll("svg [data-time]")) {
    const moment = new Date(label.getAttribute("data-time") ?? "");
    label.textContent = moment.toLocaleString(undefined, units[label.getAttribute("data-unit") ?? ""]);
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
  if (!main) return;
  /** @type {EventSource | undefined} */
  let source;
  /** @type {number | undefined} */
  let retry;
  const stop = () => {
    source?.close();
    source = undefined;
    clearTimeout(retry);
  };
  // The browser does not tell why it was refused. Without room for one more open page, the page is loaded now and then.
  const ask = async () => {
    const answer = await fetch(location.href, { redirect: "manual" }).catch(() => undefined);
    const next = answer?.ok && new DOMParser().parseFromString(await answer.text(), "text/html").querySelector("main");
    if (!next) return;
    localTimes(next);
    update(main, next);
  };
  const begin = () => {
    stop();
    if (document.hidden) return;
    const events = new EventSource(location.href);
    source = events;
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
      }
    };
  };
  for (const name of ["pointerout", "focusout"]) {
    main.addEventListener(name, () =>
      setTimeout(() => {
        for (const [old, next] of [...waiting]) updateKeyed(old, next);
      }),
    );
  }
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
  if (old instanceof Element && next instanceof Element && old.hasAttribute("data-keyed")) return updateKeyed(old, next);
  const wanted = [...next.childNodes];
  for (const [at, node] of wanted.entries()) {
    const there = old.childNodes[at];
    if (!there) old.appendChild(node.cloneNode(true));
    else if (there.nodeType !== node.nodeType || there.nodeName !== node.nodeName) old.replaceChild(node.cloneNode(true), there);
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
    const isCollapsed = name === "open" && old.hasAttribute("data-collapsible");
    if (old.getAttribute(name) !== value && !isCollapsed) old.setAttribute(name, value);
  }
  for (const { name } of [...old.attributes]) {
    const isOpened = name === "open" && old instanceof HTMLDetailsElement;
    if (!next.hasAttribute(name) && !isOpened) old.removeAttribute(name);
  }
  update(old, next);
}

/**
 * Updates a list whose children have a `data-key`, so that an element always stands for the same thing. While the pointer or the
 * focus is on the page's lists, nothing moves: rows that have gone are only marked, and new ones wait.
 * @param {Element} old
 * @param {Element} next
 */
function updateKeyed(old, next) {
  /** @param {Element} parent */
  const byKey = (parent) => new Map([...parent.children].map((child) => [child.getAttribute("data-key"), child]));
  const [present, wanted] = [byKey(old), byKey(next)];
  const isHeld = old.closest("[data-keyed]:is(:hover, :focus-within)") !== null;
  for (const [key, row] of present) {
    const update = wanted.get(key);
    if (update) updateElement(row, update);
    else if (isHeld) row.classList.add("gone");
    else row.remove();
  }
  old.toggleAttribute("data-waiting", isHeld && [...wanted.keys()].some((key) => !present.has(key)));
  waiting.delete(old);
  if (isHeld) {
    waiting.set(old, next);
    return;
  }
  for (const [at, [key, row]] of [...wanted].entries()) {
    const placed = present.get(key) ?? row.cloneNode(true);
    if (old.children[at] !== placed) old.insertBefore(placed, old.children[at] ?? null);
  }
}
