// The copy button of a terminal session copies only its commands. The theme copies `data-copy` if a block has it.
const PROMPT = "$ ";

for (const block of document.querySelectorAll("pre > code")) {
  const lines = block.textContent.split("\n");
  if (lines[0].startsWith(PROMPT)) {
    const commands = lines.filter((line) => line.startsWith(PROMPT));
    block.classList.add("session");
    block.dataset.copy = commands.map((line) => line.slice(PROMPT.length)).join("\n");
  }
}

// A browser may break a line at a hyphen, as in --free-ports. website.css keeps each of these spans on one line.
for (const code of document.querySelectorAll("table code")) {
  const parts = code.textContent.split(/(\s+)/).map((text) => {
    if (!text.trim()) return text;
    const name = document.createElement("span");
    name.textContent = text;
    return name;
  });
  code.replaceChildren(...parts);
}

// A picture of the console is too small to read on a phone, so it links to its file.
for (const picture of document.querySelectorAll("article img:not(a img)")) {
  const link = document.createElement("a");
  link.href = picture.src;
  picture.replaceWith(link);
  link.append(picture);
}
