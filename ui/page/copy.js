// "Copy as": builds the shell commands that are equivalent to a page or an action.

import {selectedDC, inDatacenter} from './datacenter.js'
import {secret} from './token.js'
import {textOf, toBase64} from './value.js'
import {hasDotSegment, resolve, v1, withSlashes} from './url.js'

/** @typedef {{as: 'curl' | 'praetor', text: string}} Command */

/** Quotes a word for the shell if necessary. Characters that could end a paste or disguise the command
 * are escaped as $'\ooo', which bash, zsh and POSIX.1-2024 accept.
 * @param {string} word */
export function quote(word) {
  if (/^(?!=)[\w./:=@,+-]+$/.test(word)) return word
  if (!/(?![\n\t])[\p{Cc}\p{Bidi_Control}]/u.test(word)) return "'" + word.replaceAll("'", "'\\''") + "'"
  const octal = (/** @type {string} */ text) => [...new TextEncoder().encode(text)].map(byte => '\\' + byte.toString(8).padStart(3, '0')).join('')
  return "$'" + word.replace(/[^\w./:=@,+-]+/g, octal) + "'"
}

/** @returns {string} the URL of /v1/ */
const apiBase = () => (typeof document === 'undefined' ? 'http://127.0.0.1:8500/v1/' : new URL(document.documentElement.dataset.api ?? '', location.href).href)

/** @param {import('./url.js').Path} path @param {{method?: string, body?: string}} [options] @returns {Command} */
export function curl(path, {method = 'GET', body} = {}) {
  if (hasDotSegment(path)) return {as: 'curl', text: '# Not available, because a proxy could change the dots in this name.'}
  const words = ['curl', ...(secret ? ['-H', '"X-Consul-Token: $CONSUL_HTTP_TOKEN"'] : []), ...(method === 'GET' ? [] : ['-X', method]), ...(body === undefined ? [] : ['--data-raw', quote(body)]), quote(resolve(apiBase(), inDatacenter(path)))]
  return {as: 'curl', text: words.join(' ')}
}

/** Commands that act on the agent itself, and therefore reject -datacenter. */
const agentCommands = new Set(['members', 'force-leave', 'services deregister'])

/** Returns positional arguments, preceded by "--" if the first one would be parsed as a flag.
 * @param {string[]} words */
export const operands = (...words) => (words[0]?.startsWith('-') ? ['--', ...words] : words)

/** Returns the positional arguments of a kv command. Those commands strip one leading slash from the key.
 * @param {string} key @param {string[]} rest */
export const keyOperands = (key, ...rest) => operands(key.startsWith('/') ? '/' + key : key, ...rest)

/** @param {string} command such as "kv get" @param {string[]} args flags, then the result of operands or keyOperands @returns {Command} */
export function praetor(command, ...args) {
  const {host, protocol, pathname} = new URL(apiBase())
  const address = host + pathname.replace(/\/v1\/$/, '') // a gateway may add a prefix
  const addressFlags = protocol === 'https:' ? [`-http-addr=https://${address}`] : /^(127\.0\.0\.1|localhost):8500$/.test(address) ? [] : [`-http-addr=${address}`]
  return {as: 'praetor', text: ['praetor', command, ...[...addressFlags, ...(selectedDC && !agentCommands.has(command) ? [`-datacenter=${selectedDC}`] : []), ...args].map(quote)].join(' ')}
}

/** Returns the commands that write a key with check-and-set, as the editor does. Values that the shell
 * or flag parsing would alter are passed as base64.
 * @param {string} key @param {Uint8Array} value @param {number | string} flags @param {number} index @returns {Command[]} */
export function writeCommands(key, value, flags, index) {
  const path = v1`kv/${withSlashes(key)}?cas=${index}&flags=${flags}`
  const put = ['-cas', `-modify-index=${index}`, `-flags=${flags}`]
  const text = textOf(value)
  if (text && !text.crlf && !/^[-@]/.test(text.text)) return [curl(path, {method: 'PUT', body: text.text}), praetor('kv put', ...put, ...keyOperands(key, text.text))]
  const base64 = toBase64(value)
  const curlCommand = curl(path, {method: 'PUT', body: ''}).text.replace("--data-raw ''", '--data-binary @-')
  return [{as: 'curl', text: `echo ${base64} | base64 -d | ${curlCommand}`}, praetor('kv put', '-base64', ...put, ...keyOperands(key, base64))]
}

/** Returns the command that deletes exactly these versions of these keys. With -recurse, it would also
 * delete keys that were added after the user saw the list.
 * @param {{Key: string, ModifyIndex: number}[]} entries @returns {Command} */
export const deleteCommand = entries => ({as: 'praetor', text: entries.map(entry => praetor('kv delete', '-cas', `-modify-index=${entry.ModifyIndex}`, ...keyOperands(entry.Key)).text).join(' &&\n')})

/** Copies text to the clipboard. The Clipboard API is available only over HTTPS or on localhost, so
 * there is a fallback.
 * @param {string} text */
export async function toClipboard(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text)
  const field = document.createElement('textarea')
  field.value = text
  const container = document.querySelector('dialog[open]') ?? document.body
  container.append(field)
  field.select()
  document.execCommand('copy')
  field.remove()
}
