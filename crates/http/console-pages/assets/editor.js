// Line numbers, highlighting, marks at mistakes while somebody types, completion, formatting, and a warning about unsaved changes.
// @ts-check

import { complete, type } from "./complete.js";
import { loggedOut } from "./live.js";

/** Milliseconds after the last key until a script is checked. */
const PAUSE = 400;

/**
 * @typedef {{line: number, character: number, start: number, end: number, message: string, warning: boolean}} Problem
 * `start` and `end` are positions in the text.
 */

/** @param {HTMLElement} editor */
export function edit(editor) {
  const text = editor.querySelector("textarea");
  const lines = editor.querySelector(".lines");
  const problems = editor.parentElement?.querySelector("#problems");
  const highlighted = editor.querySelector(".highlighted");
  const address = editor.dataset.check;
  if (!text || !lines || !problems || !address || !(highlighted instanceof HTMLElement)) return;

  /** Lays the highlighted copy over the text. While someone types, the text itself is shown. */
  const highlight = () => {
    highlighted.hidden = highlighted.textContent !== text.value || text.value === "";
    highlighted.style.left = `${text.offsetLeft}px`;
    highlighted.scrollLeft = text.scrollLeft;
  };

  /** @type {Problem[]} */
  let found = [];
  /** @type {number | undefined} */
  let timer;

  const number = () => {
    const count = text.value.split("\n").length;
    text.rows = Math.max(count, 8);
    const wrong = new Set(found.map((problem) => problem.line));
    lines.replaceChildren();
    for (let line = 1; line <= count; line++) {
      const mark = document.createElement(wrong.has(line) ? "b" : "span");
      mark.textContent = `${line}\n`;
      lines.append(mark);
    }
    highlight();
  };

  const show = () => {
    number();
    problems.replaceChildren();
    for (const problem of found) {
      const place = problem.line > 0 ? `Line ${problem.line}, character ${problem.character}: ` : "";
      const button = document.createElement("button");
      button.type = "button";
      button.textContent = (problem.warning ? "Warning: " : "") + place + problem.message;
      button.classList.toggle("error", !problem.warning);
      button.addEventListener("click", () => {
        text.focus();
        text.setSelectionRange(problem.start, problem.end);
      });
      problems.append(button);
    }
  };

  /** @returns {Promise<{problems: Problem[], formatted: string | null} | undefined>} */
  const check = async () => {
    const asked = text.value;
    const answer = await fetch(address, { method: "POST", body: asked }).catch(() => undefined);
    // To the login.
    if (answer?.redirected) problems.replaceChildren(...loggedOut());
    if (!answer?.ok || !answer.headers.get("content-type")?.includes("json")) return undefined;
    const checked = await answer.json();
    if (text.value !== asked) return undefined;
    found = checked.problems;
    highlighted.innerHTML = checked.highlighted ?? "";
    show();
    return checked;
  };

  text.addEventListener("scroll", highlight);
  // An editor in a closed section has no position yet.
  new ResizeObserver(highlight).observe(text);
  text.addEventListener("input", () => {
    number();
    clearTimeout(timer);
    timer = setTimeout(check, PAUSE);
  });
  text.form?.addEventListener("submit", async (event) => {
    const button = event.submitter;
    if (!(button instanceof HTMLButtonElement) || button.value !== "format") return;
    event.preventDefault();
    const checked = await check();
    if (checked?.formatted && checked.formatted !== text.value) {
      text.select();
      type(text, checked.formatted);
      number();
    }
  });
  if (editor.dataset.complete) complete(editor, text, editor.dataset.complete);
  number();
  protect(text);
}

/**
 * Has the browser ask before it leaves a page with an unsaved script. Sending the script's own form does not lose it.
 * @param {HTMLTextAreaElement} text
 */
function protect(text) {
  /** @type {SubmitEvent | undefined} */
  let submitted;
  text.form?.addEventListener("submit", (event) => (submitted = event));
  addEventListener("beforeunload", (event) => {
    // "Format" and "Try" prevent the default, and stay on the page.
    const isSent = submitted !== undefined && !submitted.defaultPrevented;
    submitted = undefined;
    const isUnsaved = text.value !== text.defaultValue || text.form?.hasAttribute("data-unsaved");
    if (isUnsaved && !isSent) event.preventDefault();
  });
}
