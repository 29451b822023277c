// The silence form: previews what the matchers match while the user types, and uses the browser's time zone.
// @ts-check

import { localTimes, loggedOut } from "./live.js";

/** Milliseconds without a keystroke before the preview is requested. */
const DEBOUNCE = 150;

export function silence() {
  const form = document.getElementById("silence");
  if (!(form instanceof HTMLFormElement)) return;
  /** @param {string} name */
  const field = (name) => /** @type {HTMLInputElement} */ (form.elements.namedItem(name));
  useLocalZone(field("zone"), [field("start"), field("end"), field("until")]);
  offerDurations(form, field("duration"), field("end"));
  preview(field("match"));
}

/**
 * A form without a zone has its times in UTC.
 * @param {HTMLInputElement} zone
 * @param {HTMLInputElement[]} times
 */
function useLocalZone(zone, times) {
  zone.list?.append(...["UTC", ...Intl.supportedValuesOf("timeZone")].map((name) => new Option(name)));
  if (zone.value) return;
  zone.value = Intl.DateTimeFormat().resolvedOptions().timeZone;
  for (const time of times) {
    const moment = new Date(`${time.value}Z`);
    if (!time.value || Number.isNaN(moment.getTime())) continue;
    time.value = new Date(moment.getTime() - moment.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
  }
}

/**
 * A silence has a duration or an end, so entering one clears the other.
 * @param {HTMLFormElement} form
 * @param {HTMLInputElement} duration
 * @param {HTMLInputElement} end
 */
function offerDurations(form, duration, end) {
  duration.addEventListener("input", () => {
    if (duration.value) end.value = "";
  });
  end.addEventListener("input", () => {
    if (end.value) duration.value = "";
  });
  const buttons = form.querySelector(".durations");
  buttons?.removeAttribute("hidden");
  buttons?.addEventListener("click", ({ target }) => {
    if (!(target instanceof HTMLButtonElement)) return;
    duration.value = target.value;
    end.value = "";
  });
}

/**
 * The hidden field `seen` is part of the preview. Until a new preview arrives, the server does not save the form but
 * returns it with the new count.
 * @param {HTMLInputElement} matchers
 */
function preview(matchers) {
  const parts = [...document.querySelectorAll("[data-preview]")];
  /** @type {AbortController | undefined} */
  let request;
  /** @type {number | undefined} */
  let timer;
  /** @param {(part: Element) => (string | Node)[]} content */
  const show = (content) => {
    for (const part of parts) {
      part.replaceChildren(...content(part));
      part.removeAttribute("aria-busy");
      localTimes(part);
    }
  };
  /** @param {(string | Node)[]} text */
  const fail = (text) => show((part) => (part.id === "preview-status" ? text : []));
  /** @param {AbortSignal} signal */
  const load = async (signal) => {
    const query = new URLSearchParams([["new", "yes"], ...matchers.value.split("\n").map((line) => ["match", line])]);
    try {
      const response = await fetch(new URL(`../../silences?${query}`, import.meta.url), { signal, redirect: "manual" });
      if (response.type === "opaqueredirect") return fail(loggedOut());
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      if (!page.getElementById("preview-status")) return fail([`No preview: the server responded with ${response.status}.`]);
      show((part) => [...(page.getElementById(part.id)?.childNodes ?? [])]);
    } catch {
      if (!signal.aborted) fail(["No preview: the server is not responding."]);
    }
  };
  const refresh = () => {
    request?.abort();
    request = new AbortController();
    const { signal } = request;
    for (const part of parts) part.setAttribute("aria-busy", "true");
    clearTimeout(timer);
    timer = setTimeout(() => load(signal), DEBOUNCE);
  };
  matchers.addEventListener("input", refresh);
  // Going back restores what was typed, but not its preview.
  addEventListener("pageshow", () => matchers.value !== matchers.defaultValue && refresh());
}
