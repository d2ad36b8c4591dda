// The address of what is shown: everything that one sees is in it, so a link shows
// the same to somebody else. It is the part behind "#", so the page never moves and
// relative links to /v1/ work behind any proxy.
//
//   #/services/web?q=v2        page "services", id "web", query {q: "v2"}
//   #/kv/config/web/port       page "kv", id "config/web/port"

/** @typedef {{page: string, id: string, query: Record<string, string>, dc?: string}} Address "dc" only if it stands here */

/** The pages on which an id may contain slashes. */
const deep = new Set(['kv'])

const pages = new Set(['services', 'nodes', 'kv', 'sessions', 'members', 'events', 'cluster', 'datacenters', 'access'])

/** Encodes an id for an address or for a path of the API: once, and slashes stay.
 * @param {string} id */
export function encode(id) {
  return id.split('/').map(encodeURIComponent).join('/')
}

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text)
  } catch {
    return text // a stray "%" that somebody typed
  }
}

/** Reads an address. One that Consul's page would have, /dc1/services/web/instances, works too: it
 * begins with the datacenter.
 * @param {string} hash @returns {Address} */
export function parse(hash) {
  const [path, search = ''] = split(hash.replace(/^#?\/?/, ''), '?')
  const parts = path.split('/')
  const dc = !pages.has(parts[0]) && pages.has(parts[1]) ? {dc: parts.shift()} : {}
  const [page, ...rest] = parts
  if (!pages.has(page)) return {page: 'services', id: '', query: {}}
  if ('dc' in dc && page === 'kv' && rest.length > 1 && rest.at(-1) === 'edit') rest.pop() // Consul's link to a key
  const id = deep.has(page) ? rest.join('/') : rest[0] ?? ''
  return {page, id: id.split('/').map(decode).join('/'), query: Object.fromEntries(new URLSearchParams(search)), ...dc}
}

/** @param {string} text @param {string} at @returns {string[]} */
function split(text, at) {
  const i = text.indexOf(at)
  return i < 0 ? [text] : [text.slice(0, i), text.slice(i + 1)]
}

/** Writes an address. Empty parts of the query are left out.
 * @param {string} page @param {string} [id] @param {Record<string, string>} [query] */
export function link(page, id = '', query = {}) {
  const search = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')).toString()
  return '#/' + page + (id === '' ? '' : '/' + encode(id)) + (search && '?' + search)
}
