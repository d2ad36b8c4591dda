// Conversions for key values. A value is shown as text only if it converts back to the same bytes.

/** @typedef {{text: string, crlf: boolean}} Text */

/** @param {string | null} base64 @returns {Uint8Array} */
export function bytesOf(base64) {
  return Uint8Array.from(atob(base64 ?? ''), c => c.charCodeAt(0))
}

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  let text = ''
  for (let i = 0; i < bytes.length; i += 0x8000) text += String.fromCharCode(...bytes.subarray(i, i + 0x8000))
  return btoa(text)
}

/** Decodes bytes as text, or returns null if a text field would alter them. A text field supports only
 * "\n", so consistent "\r\n" line endings are recorded in crlf, and mixed line endings count as binary.
 * @param {Uint8Array} bytes @returns {Text | null} */
export function textOf(bytes) {
  let text
  try {
    text = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes)
  } catch {
    return null
  }
  if (/[\0-\x08\x0b\x0c\x0e-\x1f\x7f]/.test(text)) return null
  if (!text.includes('\r')) return {text, crlf: false}
  const plain = text.replaceAll('\r\n', '\n')
  return plain.replaceAll('\n', '\r\n') === text ? {text: plain, crlf: true} : null
}

/** Formats bytes as editable hex, 16 bytes per line.
 * @param {Uint8Array} bytes */
export function hexOf(bytes) {
  return [...bytes].map((byte, i) => byte.toString(16).padStart(2, '0') + (i % 16 === 15 ? '\n' : ' ')).join('').trimEnd()
}

/** Returns an error message if text is not valid hex, or "".
 * @param {string} text */
export function hexError(text) {
  const invalid = /[^\s\da-f]/i.exec(text)
  if (invalid) return `"${invalid[0]}" is not a hex digit.`
  return text.replace(/\s/g, '').length % 2 ? 'A digit is missing: each byte needs two hex digits.' : ''
}

/** @param {Text & {hex?: boolean}} text @returns {Uint8Array} */
export function bytesFrom({text, crlf, hex}) {
  if (hex) return Uint8Array.from(text.replace(/\s/g, '').match(/../g) ?? [], pair => parseInt(pair, 16))
  return new TextEncoder().encode(crlf ? text.replaceAll('\n', '\r\n') : text)
}

/** Formats the first maxLines lines of a hex dump, like xxd.
 * @param {Uint8Array} bytes @param {number} [maxLines] */
export function hexDump(bytes, maxLines = 512) {
  const lines = []
  for (let offset = 0; offset < bytes.length && lines.length < maxLines; offset += 16) {
    const row = [...bytes.subarray(offset, offset + 16)]
    const hex = row.map(b => b.toString(16).padStart(2, '0')).join(' ')
    const plain = row.map(b => (b >= 0x20 && b < 0x7f ? String.fromCharCode(b) : '.')).join('')
    lines.push(`${offset.toString(16).padStart(8, '0')}  ${hex.padEnd(47)}  ${plain}`)
  }
  if (bytes.length > maxLines * 16) lines.push(`… and ${bytes.length - maxLines * 16} more bytes`)
  return lines.join('\n')
}

/** Validates text as JSON if the key's name or its beginning suggests that it is JSON. INI and TOML
 * files and {{ templates }} also begin with a bracket or a brace, but not with a quoted string after it.
 * @param {string} key @param {string} text @returns {string} the error message, or "" */
export function jsonError(key, text) {
  const looksLikeJSON = /^\s*(\[[[\s]*)?\{\s*"|^\s*\[\s*"[^"\n]*"\s*,/.test(text) && !text.includes('{{')
  if (!key.endsWith('.json') && !looksLikeJSON) return ''
  try {
    JSON.parse(text)
    return ''
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  }
}

/** Marks the lines that appear in only one of two texts.
 * @param {string} left @param {string} right
 * @returns {{left: {line: string, only: boolean}[], right: {line: string, only: boolean}[]}} */
export function diffLines(left, right) {
  const lines = [left.split('\n'), right.split('\n')]
  const sets = lines.map(l => new Set(l))
  const marked = (/** @type {number} */ side) => lines[side].map(line => ({line, only: !sets[1 - side].has(line)}))
  return {left: marked(0), right: marked(1)}
}
