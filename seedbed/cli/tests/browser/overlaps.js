// Lists the texts that overlap each other, or that stick out of their picture or the page,
// and the cards that are smaller than their content.
(() => {
  const [root, defects, boxes] = [document.documentElement, [], []];
  if (document.body && root.scrollWidth > root.clientWidth) defects.push("the page is too wide");
  for (const card of document.querySelectorAll(".card, #cause, .steps ol")) {
    const excess =
      Math.max(card.scrollHeight - card.clientHeight, card.scrollWidth - card.clientWidth);
    if (excess > 2) defects.push(`clipped: ${card.id || card.className}`);
  }
  const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  for (let node; (node = walker.nextNode()); ) {
    if (!node.data.trim() || !node.parentElement.checkVisibility()) continue;
    // Messages and signs have a background, and may cover other texts.
    if (node.parentElement.closest(".message, .side, .symbol")) continue;
    // Other texts scroll beneath these parts.
    const layer = node.parentElement.closest("footer, dialog, #notice, .apply, .shapes tbody th");
    const range = new Range();
    range.selectNodeContents(node);
    for (let { left, right, top, bottom } of range.getClientRects()) {
      // Only the part that scrolling panels show counts.
      for (let parent = node.parentElement; parent; parent = parent.parentElement) {
        const isPicture = parent.matches("svg");
        if (!isPicture && getComputedStyle(parent).overflow === "visible") continue;
        const it = parent.getBoundingClientRect();
        const excess = Math.max(it.left - left, right - it.right, it.top - top, bottom - it.bottom);
        if (isPicture && excess > 1.5) defects.push(`sticks out: ${node.data}`);
        [left, right] = [Math.max(left, it.left), Math.min(right, it.right)];
        [top, bottom] = [Math.max(top, it.top), Math.min(bottom, it.bottom)];
      }
      boxes.push({ node, layer, left, right, top, bottom });
    }
  }
  boxes.forEach((one, index) => {
    for (const other of boxes.slice(index + 1).filter(({ node }) => node !== one.node)) {
      if (one.layer !== other.layer) continue;
      const width = Math.min(one.right, other.right) - Math.max(one.left, other.left);
      const height = Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top);
      // The box of a line is a little taller than its letters.
      if (width > 1 && height > 2) defects.push(`${one.node.data} | ${other.node.data}`);
    }
  });
  return defects;
})();
