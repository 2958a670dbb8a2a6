// @ts-check
// Text from users, made safe to read: characters that are invisible, or that change the
// direction of the text around them, are shown as escapes such as \u202e.

/** Runs of such characters. Line feeds, tabs, and the joiners and selectors inside emoji are not included. */
const invisible = /((?:(?![ \n\t]|(?<=[\p{Extended_Pictographic}\p{Emoji_Modifier}]\ufe0f?)\u200d|(?<=\p{Extended_Pictographic})\ufe0f)[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])+)/gu;

/** @param {string} character */
function escapeCharacter(character) {
  const hex = (character.codePointAt(0) ?? 0).toString(16);
  return hex.length > 4 ? `\\u{${hex}}` : `\\u${hex.padStart(4, "0")}`;
}

/** @param {string} run */
const escapeRun = (run) => Array.from(run, escapeCharacter).join("");

/**
 * Returns text with escapes for its invisible characters.
 * @param {string} text
 */
export const escapeInvisible = (text) => text.replace(invisible, escapeRun);

/**
 * Returns the nodes that show text. Escapes are highlighted, so that they differ from text that
 * only looks like an escape.
 * @param {string} text
 * @param {boolean} [isName] lines may break after the dots of a channel name or subject
 * @returns {(Node | string)[]}
 */
export function textNodes(text, isName = false) {
  return text.split(invisible).flatMap((part, i) => {
    if (i % 2 === 1) return [Object.assign(document.createElement("span"), { className: "escape", textContent: escapeRun(part) })];
    if (!part) return [];
    return isName ? part.split(/(?<=\.)/).flatMap((token, j) => (j ? [document.createElement("wbr"), token] : [token])) : [part];
  });
}

/**
 * Removes the direction marks and special spaces that some locales put into dates and times.
 * @param {string} text
 */
export const normalizeTime = (text) => text.replace(/\p{Cf}/gu, "").replace(/\p{Zs}/gu, " ");
