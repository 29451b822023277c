// Completion in the editor: the server says what can stand at the cursor.
// @ts-check

/** Milliseconds after the last key until the server is asked. */
const PAUSE = 150;

/** Choices in the list. */
const SHOWN_MAX = 50;

/** What somebody has just typed, if something may be added: a word, a link or a quote. */
const BEGUN = /(^|\W)[A-Za-z_]\w*$|[|.@"']$/;

/** @typedef {{name: string, detail: string, about: string}} Choice */

/**
 * Replaces what is selected, as if it was typed, so that it can be undone.
 * @param {HTMLTextAreaElement} text
 * @param {string} value
 */
export function type(text, value) {
  text.focus();
  if (!document.execCommand("insertText", false, value)) {
    text.setRangeText(value, text.selectionStart, text.selectionEnd, "end");
  }
}

/**
 * @param {HTMLElement} editor
 * @param {HTMLTextAreaElement} text
 * @param {string} address
 */
export function complete(editor, text, address) {
  const [box, list, about] = ["div", "ul", "p"].map((name) => document.createElement(name));
  box.className = "choices";
  box.hidden = true;
  box.append(list, about);
  editor.append(box);
  list.id = "choices";
  list.setAttribute("role", "listbox");
  list.setAttribute("aria-label", "Completions");
  about.id = "choice-about";
  text.setAttribute("aria-autocomplete", "list");
  text.setAttribute("aria-controls", list.id);

  /** @type {Choice[]} */
  let choices = [];
  /** @type {Choice[]} */
  let shown = [];
  /** Where the word begins that a choice replaces. */
  let start = 0;
  let chosen = 0;
  /** @type {number | undefined} */
  let timer;
  /** @type {AbortController | undefined} */
  let request;

  const word = () => text.value.slice(start, text.selectionStart);

  const close = () => {
    clearTimeout(timer);
    request?.abort();
    box.hidden = true;
    text.removeAttribute("aria-activedescendant");
  };

  /** @param {number} at */
  const choose = (at) => {
    chosen = (at + shown.length) % shown.length;
    for (const [place, item] of [...list.children].entries()) {
      item.setAttribute("aria-selected", String(place === chosen));
    }
    const item = list.children[chosen];
    item.scrollIntoView({ block: "nearest" });
    text.setAttribute("aria-activedescendant", item.id);
    const { detail, about: described } = shown[chosen];
    about.textContent = [detail, described].filter((part) => part).join(": ");
  };

  const accept = () => {
    text.setSelectionRange(start, text.selectionStart);
    type(text, shown[chosen].name);
    close();
  };

  /** Puts the list below the word. */
  const place = () => {
    const style = getComputedStyle(text);
    const context = document.createElement("canvas").getContext("2d");
    if (context) context.font = style.font;
    const width = context?.measureText("0").width ?? 8;
    const lines = text.value.slice(0, start).split("\n");
    const column = lines[lines.length - 1].length;
    const left = text.offsetLeft + parseFloat(style.paddingLeft) + column * width - text.scrollLeft;
    box.style.left = `${Math.max(0, Math.min(left, editor.clientWidth - box.offsetWidth))}px`;
    box.style.top = `${parseFloat(style.paddingTop) + lines.length * parseFloat(style.lineHeight)}px`;
  };

  const show = () => {
    const typed = word().toLowerCase();
    const has = (/** @type {Choice} */ choice) => choice.name.toLowerCase().indexOf(typed);
    shown = [...choices.filter((choice) => has(choice) === 0), ...choices.filter((choice) => has(choice) > 0)];
    shown.length = Math.min(shown.length, SHOWN_MAX);
    // A word that is complete needs nothing, and the next Enter begins a line.
    if (shown.length === 0 || shown[0].name === word()) return close();
    const items = shown.map((choice, at) => {
      const item = document.createElement("li");
      item.id = `choice-${at}`;
      item.setAttribute("role", "option");
      item.setAttribute("aria-describedby", about.id);
      item.textContent = choice.name;
      return item;
    });
    list.replaceChildren(...items);
    box.hidden = false;
    place();
    choose(0);
  };

  const ask = async () => {
    close();
    const own = (request = new AbortController());
    const [asked, at] = [text.value, text.selectionStart];
    const call = fetch(`${address}?at=${at}`, { method: "POST", body: asked, signal: own.signal });
    const answer = await call.catch(() => undefined);
    if (!answer?.ok || !answer.headers.get("content-type")?.includes("json")) return;
    const found = await answer.json().catch(() => undefined);
    if (!found || text.value !== asked || text.selectionStart !== at) return;
    ({ start, choices } = found);
    show();
  };

  text.addEventListener("input", () => {
    if (!box.hidden && text.selectionStart > start && /^\w*$/.test(word())) return show();
    close();
    const before = text.value.slice(Math.max(0, text.selectionStart - 100), text.selectionStart);
    if (BEGUN.test(before)) timer = setTimeout(ask, PAUSE);
  });
  text.addEventListener("keydown", (event) => {
    if (event.isComposing) return;
    if (event.ctrlKey && event.code === "Space") ask();
    else if (box.hidden) return;
    else if (event.key === "ArrowDown") choose(chosen + 1);
    else if (event.key === "ArrowUp") choose(chosen - 1);
    else if (event.key === "Enter" || event.key === "Tab") accept();
    else if (event.key === "Escape") close();
    else return;
    event.preventDefault();
  });
  text.addEventListener("blur", close);
  text.addEventListener("click", close);
  // The editor keeps the focus.
  box.addEventListener("mousedown", (event) => event.preventDefault());
  list.addEventListener("click", (event) => {
    const at = [...list.children].findIndex((item) => event.target === item);
    if (at < 0) return;
    choose(at);
    accept();
  });
}
