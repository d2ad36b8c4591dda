// Routes. A route holds the entire view state, so a link shows the same view to anyone. It is
// stored in the URL fragment, so the document's path never changes and relative links to /v1/ work
// behind any proxy.
//
//   #/services/web?q=v2        page "services", id "web", query {q: "v2"}
//   #/kv/config/web/port       page "kv", id "config/web/port"

import {url, withParams, withSlashes} from './url.js'

/** @typedef {{page: string, id: string, query: Record<string, string>, dc?: string}} Route dc is set only if the route names one */

const pages = new Set(['services', 'nodes', 'kv', 'history', 'sessions', 'members', 'events', 'cluster', 'datacenters', 'access'])

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text)
  } catch {
    return text // the user typed a stray "%"
  }
}

/** Parses a route. It also accepts routes from Consul's UI, which start with the datacenter, such as
 * /dc1/services/web/instances.
 * @param {string} hash @returns {Route} */
export function parse(hash) {
  const [path, search = ''] = split(hash.replace(/^#?\/?/, ''), '?')
  const parts = path.split('/')
  const dc = !pages.has(parts[0]) && pages.has(parts[1]) ? {dc: parts.shift()} : {}
  const [page, ...rest] = parts
  if (!pages.has(page)) return {page: 'services', id: '', query: {}}
  if ('dc' in dc && page === 'kv' && rest.length > 1 && rest.at(-1) === 'edit') rest.pop() // Consul's link to a key
  const id = 'dc' in dc && page !== 'kv' ? rest[0] ?? '' : rest.join('/') // Consul appends the name of a tab
  return {page, id: id.split('/').map(decode).join('/'), query: Object.fromEntries(new URLSearchParams(search)), ...dc}
}

/** @param {string} text @param {string} separator @returns {string[]} */
function split(text, separator) {
  const i = text.indexOf(separator)
  return i < 0 ? [text] : [text.slice(0, i), text.slice(i + 1)]
}

/** Formats a route, omitting empty query parameters.
 * @param {string} page @param {string} [id] @param {Record<string, string>} [query] */
export function link(page, id = '', query = {}) {
  return withParams(id === '' ? url`#/${page}` : url`#/${page}/${withSlashes(id)}`, query)
}
