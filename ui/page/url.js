// Builds every URL of the page. Other users choose the names in them, so a value is always escaped
// as one path segment or one query value, and can never select another endpoint:
//
//   v1`health/service/${'a/b?'}?stale`       /v1/health/service/a%2Fb%3F?stale
//   v1`kv/${withSlashes('a/b?')}`            /v1/kv/a/b%3F

/** An API path. Only v1 makes one, so the type checker rejects a path that was built in another way.
 * @typedef {string & {readonly builtByV1: true}} Path */

/** @typedef {string | number | {withSlashes: string}} Value */

/** Marks a value, such as a key, whose slashes stay readable.
 * @param {string} text @returns {Value} */
export const withSlashes = text => ({withSlashes: text})

/** @param {Value} value */
const escape = value => (typeof value === 'object' ? value.withSlashes.split('/').map(encodeURIComponent).join('/') : encodeURIComponent(value))

/** A template tag that escapes each value.
 * @param {readonly string[]} parts @param {Value[]} values */
export const url = (parts, ...values) => parts.reduce((text, part, i) => text + escape(values[i - 1]) + part)

/** A template tag for an API path. It also escapes the slash before a segment that would not reach the
 * agent's handler: a browser resolves "." and "..", even as %2E, and the agent redirects an empty one.
 * @param {readonly string[]} parts @param {Value[]} values */
export function v1(parts, ...values) {
  const [path, ...query] = url(parts, ...values).split('?')
  return /** @type {Path} */ (['/v1/' + path.replaceAll('//', '/%2F').replace(/\/(?=\.\.?(\/|$))/g, '%2F'), ...query].join('?'))
}

/** Adds query parameters to a URL. It omits those that are empty or false, and true has no value.
 * @template {string} T @param {T} base @param {Record<string, string | number | boolean | undefined>} params */
export function withParams(base, params) {
  const query = Object.entries(params).flatMap(([name, value]) => (value === true ? url`${name}` : value || value === 0 ? url`${name}=${value}` : []))
  return /** @type {T} */ (query.length ? base + (base.includes('?') ? '&' : '?') + query.join('&') : base)
}

/** Returns the URL of path, given the URL of /v1/.
 * @param {string} base @param {Path} path */
export const resolve = (base, path) => base + path.slice('/v1/'.length)

/** Reports whether a name in path has "." or ".." between slashes. Escaping does not protect it from a
 * proxy that decodes the path before it resolves the dots, as nginx does.
 * @param {Path} path */
export const hasDotSegment = path => /\/\.\.?(\/|$)/.test(decodeURIComponent(path.split('?')[0]))
