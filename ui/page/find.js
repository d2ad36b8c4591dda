// Ranks results for the global search.

/** @typedef {{kind: string, name: string, detail: string, href: string}} SearchItem */

/** Returns the items that contain every word of text. Prefix matches and short names rank first.
 * @param {SearchItem[]} items @param {string} text @param {number} [limit] @returns {SearchItem[]} */
export function find(items, text, limit = 12) {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean)
  if (words.length === 0) return items.slice(0, limit)
  /** @type {{item: SearchItem, rank: number}[]} */
  const found = []
  for (const item of items) {
    const name = item.name.toLowerCase()
    const haystack = name + ' ' + item.detail.toLowerCase()
    if (!words.every(word => haystack.includes(word))) continue
    const index = name.indexOf(words[0])
    const startsWord = index === 0 || /[^a-z0-9]/.test(name[index - 1] ?? 'x')
    found.push({item, rank: (index < 0 ? 2000 : index === 0 ? 0 : startsWord ? 500 : 1000) + name.length})
  }
  return found.sort((a, b) => a.rank - b.rank).slice(0, limit).map(f => f.item)
}
