// Tries a script without loading the page again, so that what is typed can still be undone.
// @ts-check

import { localTimes } from "./live.js";

export function trial() {
  const place = document.getElementById("tried");
  const zone = document.querySelector("input[name=zone]");
  if (!place || !(zone instanceof HTMLInputElement)) return;
  zone.value = Intl.DateTimeFormat().resolvedOptions().timeZone;
  /** @type {AbortController | undefined} */
  let request;
  zone.form?.addEventListener("submit", async (event) => {
    const button = event.submitter;
    if (!(button instanceof HTMLButtonElement) || button.value !== "try" || !zone.form) return;
    event.preventDefault();
    // The server ends a trial that nobody waits for.
    request?.abort();
    const own = (request = new AbortController());
    const note = document.createElement("p");
    note.setAttribute("role", "status");
    place.replaceChildren(note);
    note.textContent = "Running the script over the data …";
    /** @type {Node[]} */
    let shown;
    try {
      // @ts-ignore: a form is a list of pairs of texts here.
      const body = new URLSearchParams(new FormData(zone.form, button));
      const answer = await fetch(button.formAction, { method: "POST", body, signal: own.signal });
      const page = new DOMParser().parseFromString(await answer.text(), "text/html");
      // Another page says what is wrong.
      const result = page.getElementById("tried") ?? page.querySelector("main");
      shown = [...(result?.childNodes ?? [])];
    } catch {
      if (own.signal.aborted) return;
      note.textContent = "The server is not responding. Try again.";
      return;
    }
    place.replaceChildren(...shown);
    localTimes(place);
    const heading = place.querySelector("h2");
    heading?.focus({ preventScroll: true });
    heading?.scrollIntoView();
  });
}
