// Keeps the banner up to date, and says when the server cannot be reached.
// @ts-check

import { loggedOut, update } from "./live.js";

/** Milliseconds between two requests, and until one counts as failed. */
const INTERVAL = 5000;
const TIMEOUT = 8000;

export function banner() {
  const place = document.getElementById("banner");
  if (!place?.hasAttribute("data-poll")) return;
  const refresh = async () => {
    const template = document.createElement("template");
    /** @param {...(string | Node)} text */
    const say = (...text) => {
      const notice = document.createElement("p");
      notice.className = "critical";
      notice.append(...text);
      template.content.append(notice);
    };
    try {
      const response = await fetch(new URL("../../banner", import.meta.url), { redirect: "manual", signal: AbortSignal.timeout(TIMEOUT) });
      if (response.type === "opaqueredirect") say(...loggedOut());
      else if (response.ok) template.innerHTML = await response.text();
      else say(`The server responds with status ${response.status}. This page may be out of date.`);
    } catch {
      say("No connection to the server. This page may be out of date.");
    }
    update(place, template.content);
  };
  const poll = async () => {
    if (!document.hidden) await refresh();
    setTimeout(poll, INTERVAL);
  };
  document.addEventListener("visibilitychange", () => document.hidden || refresh());
  poll();
}
