// Begins what a page needs. Everything works without it, except that pages stay as they were loaded.
// @ts-check

import { localTimes, live } from "./live.js";
import { edit } from "./editor.js";
import { banner } from "./banner.js";
import { silence } from "./silence.js";
import { trial } from "./trial.js";
import { followAlertmanagerLink } from "./alertmanager.js";

followAlertmanagerLink();
localTimes(document);
for (const zone of document.querySelectorAll("input[type=hidden][name=zone]")) {
  if (zone instanceof HTMLInputElement) zone.value = Intl.DateTimeFormat().resolvedOptions().timeZone;
}
live();
for (const editor of document.querySelectorAll(".editor")) {
  if (editor instanceof HTMLElement) edit(editor);
}
trial();
silence();
banner();
document.addEventListener("change", ({ target }) => {
  if (!(target instanceof HTMLInputElement) || !target.matches(".all")) return;
  for (const box of target.closest("section")?.querySelectorAll("input") ?? []) box.checked = target.checked;
});
