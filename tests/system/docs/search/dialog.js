// The search's dialog. It replaces the theme's, which finds only sections that have every word of a question.
import { isMatch, ranking, words } from "./ranking.js";

const SITE = new URL("..", import.meta.url);
const RESULTS_SHOWN = 15;
const EXCERPT_WORDS = 30;
const WORDS_BEFORE_MATCH = 5;

const dialog = document.querySelector("dialog.search");
const field = dialog.querySelector("input");
const status = dialog.querySelector("[role=status]");
const list = dialog.querySelector("ol");
let search; // the promise of the ranking, from the first use on

function plain(html) {
  const spaced = html.replaceAll(/<\/(p|li|pre|td|th)>/g, " $&");
  return new DOMParser().parseFromString(spaced, "text/html").body.textContent;
}

async function loadRanking() {
  const response = await fetch(new URL("search.json", SITE));
  const { items } = await response.json();
  const titles = new Map(items.map((item) => [item.location, plain(item.title)]));
  const sections = items.map((item) => ({
    location: item.location,
    page: titles.get(item.location.split("#")[0]),
    title: plain(item.title),
    text: plain(item.text),
  }));
  return ranking(sections);
}

function element(name, ...children) {
  const made = document.createElement(name);
  made.append(...children);
  return made;
}

function excerpt(result) {
  const parts = result.text.trim().split(/\s+/);
  const matches = (part) => words(part).some((word) => isMatch(word, result));
  const start = Math.max(0, parts.findIndex(matches) - WORDS_BEFORE_MATCH);
  const shown = parts.slice(start, start + EXCERPT_WORDS);
  const marked = shown.flatMap((part) => [matches(part) ? element("mark", part) : part, " "]);
  return element("p", start > 0 ? "… " : "", ...marked, start + EXCERPT_WORDS < parts.length ? "…" : "");
}

function row(result) {
  const link = element("a", element("small", result.page), element("strong", result.title), excerpt(result));
  link.href = new URL(result.location, SITE);
  return element("li", link);
}

async function showResults() {
  const rank = await search;
  const results = rank(field.value).slice(0, RESULTS_SHOWN);
  list.replaceChildren(...results.map(row));
  status.textContent = results.length === 0 && field.value.trim() ? "No results" : "";
}

function open() {
  search ??= loadRanking();
  dialog.showModal();
  field.select();
}

function moveFocus(step) {
  const stops = [field, ...list.querySelectorAll("a")];
  stops[stops.indexOf(document.activeElement) + step]?.focus();
}

field.addEventListener("input", showResults);
dialog.addEventListener("keydown", (event) => {
  event.stopPropagation(); // the theme turns the page at some letters
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step) {
    event.preventDefault();
    moveFocus(step);
  } else if (event.key === "Enter" && event.target === field) {
    list.querySelector("a")?.click();
  }
});
// A link to the same page loads nothing, so the dialog would stay. A click on the dialog itself is one beside its content.
dialog.addEventListener("click", (event) => {
  if (event.target === dialog || event.target.closest("a")) dialog.close();
});
for (const opener of document.querySelectorAll(".md-search__button, label[for=__search]")) {
  opener.addEventListener("click", (event) => {
    event.preventDefault();
    open();
  });
}
document.addEventListener("keydown", (event) => {
  if (event.key === "/" || (event.key === "k" && (event.ctrlKey || event.metaKey))) {
    event.preventDefault();
    open();
  }
});
