// What a replica's page and a host's page share. All text goes in as text, never as HTML.
"use strict";

const byId = (id) => document.getElementById(id);
function element(name, text, kind) {
  const made = document.createElement(name);
  if (text !== undefined) made.textContent = text;
  if (kind) made.className = kind;
  return made;
}
const whole = (value) => Math.round(value).toLocaleString("en");
const clock = (seconds) => new Date(seconds * 1000).toLocaleTimeString();

// Fetches a path once a second, until the user is refused.
async function follow(path, show, lost, refused) {
  try {
    // A browser refuses a relative address on a page whose own address has a user in it.
    const answer = await fetch(location.origin + path, { signal: AbortSignal.timeout(3000) });
    if (answer.status === 401 || answer.status === 403) return refused();
    show(await answer.json());
  } catch {
    lost();
  }
  setTimeout(() => follow(path, show, lost, refused), 1000);
}

