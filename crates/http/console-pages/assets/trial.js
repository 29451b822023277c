// Tries a script without loading the page again, so that what is typed can still be undone. A form with `data-auto` is tried
// immediately and then periodically, which keeps its chart live.
// @ts-check

import { localTimes } from "./live.js";

/** Shortest pause between two automatic trials, in milliseconds. */
const PAUSE = 5000;

/** The pause is at least this many times as long as the last trial took. */
const SHARE = 20;

export function trial() {
  const place = document.getElementById("tried");
  const zone = document.querySelector("input[name=zone]");
  if (!place || !(zone instanceof HTMLInputElement) || !zone.form) return;
  const form = zone.form;
  // The builder's script has the settings of the last preview.
  const outdate = () => {
    const enable = form.querySelector("button.primary");
    if (!(enable instanceof HTMLButtonElement)) return;
    enable.disabled = true;
    enable.textContent = "Preview the changed rule first";
  };
  document.getElementById("settings")?.addEventListener("input", outdate);
  /** @type {AbortController | undefined} */
  let request;
  /** The latest automatic trial. The server runs one trial at a time for each user. */
  let automatic = Promise.resolve();

  /**
   * @param {HTMLButtonElement} button
   * @returns {Promise<Node[] | undefined>} The result, unless a later trial has replaced this one.
   */
  const run = async (button) => {
    // @ts-ignore: a form is a list of pairs of texts here.
    const body = new URLSearchParams(new FormData(form, button));
    // The server ends a trial that nobody waits for.
    request?.abort();
    const own = (request = new AbortController());
    try {
      const answer = await fetch(button.formAction, { method: "POST", body, signal: own.signal });
      const page = new DOMParser().parseFromString(await answer.text(), "text/html");
      // Another page says what is wrong.
      const result = page.getElementById("tried") ?? page.querySelector("main");
      return [...(result?.childNodes ?? [])];
    } catch {
      return own.signal.aborted ? undefined : [note("The server is not responding. Try again.")];
    } finally {
      if (request === own) request = undefined;
    }
  };

  /** @param {Node[]} nodes */
  const show = (nodes) => {
    place.replaceChildren(...nodes);
    localTimes(place);
  };

  form.addEventListener("submit", async (event) => {
    const button = event.submitter;
    if (!(button instanceof HTMLButtonElement) || button.value !== "try") return;
    event.preventDefault();
    // The last result stays until then, because its choice of groups is part of the form.
    place.prepend(note("Running the script over the data …"));
    await automatic;
    const result = await run(button);
    if (!result) return;
    show(result);
    const heading = place.querySelector("h2");
    heading?.focus({ preventScroll: true });
    heading?.scrollIntoView();
  });

  const button = form.querySelector("button[value=try]");
  if (!form.hasAttribute("data-auto") || !(button instanceof HTMLButtonElement)) return;
  const isInUse = () => place.querySelector("details[open], :focus:not(h2)") || form.querySelector("textarea:focus");
  const refresh = async () => {
    const begun = performance.now();
    if (!document.hidden && !request && !isInUse()) {
      automatic = run(button).then((result) => {
        if (result && !isInUse()) show(result);
      });
      await automatic;
    }
    setTimeout(refresh, Math.max(PAUSE, (performance.now() - begun) * SHARE));
  };
  refresh();
}

/** @param {string} text */
function note(text) {
  const paragraph = document.createElement("p");
  paragraph.setAttribute("role", "status");
  paragraph.textContent = text;
  return paragraph;
}
