// "Copy as": what a page shows or a button does, as commands for a terminal.

import {encode} from './address.js'
import {chosen, inDatacenter} from './datacenter.js'
import {secret} from './token.js'
import {textOf, toBase64} from './value.js'

/** @typedef {{as: 'curl' | 'praetor', text: string}} Command */

/** Quotes a word for a shell, if it needs that.
 * @param {string} word */
export const quote = word => (/^[\w./:=@,+-]+$/.test(word) ? word : "'" + word.replaceAll("'", "'\\''") + "'")

/** @returns {string} the URL of /v1/ */
const apiBase = () => (typeof document === 'undefined' ? 'http://127.0.0.1:8500/v1/' : new URL(document.documentElement.dataset.api ?? '', location.href).href)

/** @param {string} path below /v1/ @param {{method?: string, body?: string}} [how] @returns {Command} */
export function curl(path, {method = 'GET', body} = {}) {
  const base = apiBase()
  const words = ['curl', ...(secret ? ['-H', '"X-Consul-Token: $CONSUL_HTTP_TOKEN"'] : []), ...(method === 'GET' ? [] : ['-X', method]), ...(body === undefined ? [] : ['--data-raw', quote(body)]), quote(base + inDatacenter(path))]
  return {as: 'curl', text: words.join(' ')}
}

/** @param {string} command such as "kv get" @param {string[]} args @returns {Command} */
export function praetor(command, ...args) {
  const {host, protocol, pathname} = new URL(apiBase())
  const at = host + pathname.replace(/\/v1\/$/, '') // a gateway may add a prefix
  const where = protocol === 'https:' ? [`-http-addr=https://${at}`] : /^(127\.0\.0\.1|localhost):8500$/.test(at) ? [] : [`-http-addr=${at}`]
  return {as: 'praetor', text: ['praetor', command, ...[...where, ...(chosen ? [`-datacenter=${chosen}`] : []), ...args].map(quote)].join(' ')}
}

/** The commands that write a key as the page does: only if nobody else has since. What a shell or
 * a flag would change travels as base64.
 * @param {string} key @param {Uint8Array} value @param {number | string} flags @param {number} index @returns {Command[]} */
export function writes(key, value, flags, index) {
  const path = `kv/${encode(key)}?cas=${index}&flags=${flags}`
  const put = ['-cas', `-modify-index=${index}`, `-flags=${flags}`]
  const text = textOf(value)
  if (text && !text.crlf && !/^[-@]/.test(text.text)) return [curl(path, {method: 'PUT', body: text.text}), praetor('kv put', ...put, key, text.text)]
  const base64 = toBase64(value)
  const sent = curl(path, {method: 'PUT', body: ''}).text.replace("--data-raw ''", '--data-binary @-')
  return [{as: 'curl', text: `echo ${base64} | base64 -d | ${sent}`}, praetor('kv put', '-base64', ...put, key, base64)]
}

/** Puts a text on the clipboard. Browsers have an interface for that only with HTTPS or on localhost.
 * @param {string} text */
export async function toClipboard(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text)
  const field = document.createElement('textarea')
  field.value = text
  const place = document.querySelector('dialog[open]') ?? document.body
  place.append(field)
  field.select()
  document.execCommand('copy')
  field.remove()
}
