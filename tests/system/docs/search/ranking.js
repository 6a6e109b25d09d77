// Ranks the manual's sections for a question. A section needs only some of its words, in any form.
import MiniSearch from "./minisearch.js";
import { stemmer } from "./stemmer.js";

const STOP_WORDS = new Set(
  `a an and are as at be by can do does for from how i if in into is it its me my of on or s should so
   that the this to want what when where which why will with you your`.split(/\s+/),
);
// The manual's word, and the other words that readers use for the same thing.
const SYNONYMS = {
  database: "db postgres postgresql mysql mariadb mongodb",
  directory: "folder dir",
  remove: "erase wipe purge prune clean",
  fail: "broken error",
  crash: "die dies died",
  variable: "env var",
  secret: "password credential token",
  partition: "netsplit isolate disconnect",
  delay: "latency lag",
  publish: "expose",
  memory: "ram oom",
  several: "multiple",
  student: "pupil",
  class: "classroom",
  theme: "color colors",
  macos: "mac macbook osx",
  console: "tui dashboard ui",
  node: "vm",
  rollback: "revert",
  reload: "autoreload",
  health: "healthcheck",
};
const MANUALS_TERM = new Map(
  Object.entries(SYNONYMS).flatMap(([ours, others]) => others.split(" ").map((word) => [stemmer(word), stemmer(ours)])),
);
const WORD = /[\p{L}\p{N}]+/gu;
const FIELD_WEIGHTS = { title: 3, page: 1.5, text: 1 };
const REFERENCE_WEIGHT = 1;
const GUIDE_WEIGHT = 1.5;
const WHOLE_TITLE_WEIGHT = 2;
const TITLE_TERMS_MIN = 2; // a title of one word is covered too easily
const MIN_PREFIX_LENGTH = 3;
const MIN_MISSPELT_LENGTH = 6;

function term(word) {
  const lower = word.toLowerCase();
  return STOP_WORDS.has(lower) ? null : stemmer(lower);
}

function termsToFind(word) {
  const typed = term(word);
  return MANUALS_TERM.has(typed) ? [typed, MANUALS_TERM.get(typed)] : typed;
}

export function words(text) {
  return text.match(WORD) ?? [];
}

/** Return whether a word of a text is one of the terms that a result has matched. */
export function isMatch(word, result) {
  return result.terms.includes(term(word));
}

function weight(location) {
  const isReference = location.startsWith("reference/") || location.startsWith("source/");
  return isReference ? REFERENCE_WEIGHT : GUIDE_WEIGHT;
}

// A long question matches many words in any long section. A title that it covers is the better sign.
function shareOfTitle(result) {
  const terms = words(result.title).filter(term);
  return terms.filter((word) => isMatch(word, result)).length / Math.max(terms.length, TITLE_TERMS_MIN);
}

/** Return a function from a question to the sections, best first. Each has a location, page, title and text. */
export function ranking(sections) {
  const index = new MiniSearch({
    idField: "location",
    fields: Object.keys(FIELD_WEIGHTS),
    storeFields: ["location", "page", "title", "text"],
    tokenize: words,
    processTerm: term,
    searchOptions: {
      processTerm: termsToFind,
      boost: FIELD_WEIGHTS,
      boostDocument: weight,
      // The last word may be half typed.
      prefix: (word, position, all) => position === all.length - 1 && word.length >= MIN_PREFIX_LENGTH,
      fuzzy: (word) => (word.length >= MIN_MISSPELT_LENGTH ? 1 : false),
    },
  });
  index.addAll(sections);
  return (question) => {
    const results = index.search(question);
    for (const result of results) result.score *= 1 + WHOLE_TITLE_WEIGHT * shareOfTitle(result) ** 2;
    return results.sort((first, second) => second.score - first.score);
  };
}
