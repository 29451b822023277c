// Follows the links that templates build for Alertmanager's pages, such as /#/silences/new?filter={a="b"}.
// Only the browser sees what follows the #.
// @ts-check

const ROOT = new URL("../..", import.meta.url).pathname.replace(/\/$/, "");

/** Splits `{a="b", c=~"d,e"}` into its matchers. @param {string} filter */
function matchers(filter) {
  const inside = filter.trim().replace(/^\{(.*)\}$/s, "$1");
  const parts = inside.match(/(?:"(?:[^"\\]|\\.)*"|[^,"])+/gs) ?? [];
  return parts.map((part) => part.trim()).filter((part) => part !== "");
}

export function followAlertmanagerLink() {
  if (!location.hash.startsWith("#/")) return;
  const link = new URL(location.hash.slice(1).replace(/^\/+/, "/"), location.origin);
  const [page, id] = link.pathname.split("/").slice(1);
  const query = new URLSearchParams(matchers(link.searchParams.get("filter") ?? "").map((one) => ["match", one]));
  if (page === "alerts") {
    location.replace(`${ROOT}?${query}`);
  } else if (page === "silences" && id === "new") {
    query.set("new", "yes");
    query.set("comment", link.searchParams.get("comment") ?? "");
    location.replace(`${ROOT}/silences?${query}`);
  } else if (page === "silences") {
    location.replace(id ? `${ROOT}/silences/${id}` : `${ROOT}/silences`);
  } else if (page === "status") {
    location.replace(`${ROOT}/cluster`);
  }
}
