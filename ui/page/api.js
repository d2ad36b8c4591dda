// HTTP requests to the agent that served the page.

import {inDatacenter} from './datacenter.js'
import {credentials} from './token.js'
import {hasDotSegment, resolve, v1} from './url.js'

/** @typedef {import('./url.js').Path} Path */

/** The relative URL of /v1/, which the agent writes into index.html. */
const base = typeof document === 'undefined' ? '' : document.documentElement.dataset.api ?? '../v1/'

/** An error response from the agent, or a failure to reach it (status 0). */
export class ApiError extends Error {
  /** @param {number} status @param {string} text */
  constructor(status, text) {
    const message = text.startsWith('<') ? '' : text // ignore a proxy's HTML error page
    super(message || (status === 401 || status === 403 ? 'Permission denied. Sign in again, or ask your administrator for access.' : `The agent returned status ${status}.`))
    this.status = status
  }
}

/** Parses a response body. Flags have 64 bits but a JavaScript number has only 53, so large flags
 * become strings.
 * @param {string} text */
export function parseJSON(text) {
  return JSON.parse(text.replace(/"Flags":(\d{16,})/g, '"Flags":"$1"'))
}

/** Reports whether the dots in a name arrive unchanged. The agent's error for an unknown path quotes it. */
const dotsReachAgent = () => fetch(resolve(base, v1`unknown/${'../path'}`), {headers: credentials()})
  .then(response => response.text()).then(text => text.includes('unknown/../path'), () => { throw unreachable() })

const unreachable = () => new ApiError(0, 'The agent cannot be reached.')

/** @param {string} method @param {Path} path @param {BodyInit} [body] @param {string} [token] overrides the user's token */
async function call(method, path, body, token) {
  if (hasDotSegment(path) && !await dotsReachAgent()) {
    throw new Error('Nothing was sent, because a proxy would change the "." or ".." in this name. Open this page on an agent directly.')
  }
  let response
  try {
    const headers = {...credentials(token), ...(method === 'GET' ? {} : {'X-Praetor-Page': '1'})} // see guard.go
    response = await fetch(resolve(base, inDatacenter(path)), {method, body, headers})
  } catch {
    throw unreachable()
  }
  const text = await response.text()
  if (!response.ok && !(response.status === 409 && path === v1`txn`)) throw new ApiError(response.status, text.trim())
  const warnings = [...(response.headers.get('Warning') ?? '').matchAll(/299 praetor "((?:[^"\\]|\\.)*)"/g)].map(([, warning]) => warning.replace(/\\(["\\])/g, '$1'))
  return {body: text === '' ? null : parseJSON(text), warnings}
}

/** @param {Path} path @param {string} [token] @returns {Promise<any>} null if not found */
export async function read(path, token) {
  try {
    return (await call('GET', path, undefined, token)).body
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null
    throw error
  }
}

/** @param {Path} path @param {BodyInit} [body] @returns {Promise<any>} */
export const put = async (path, body) => (await call('PUT', path, body)).body

/** @param {Path} path @param {BodyInit} body */
export const putWithWarnings = (path, body) => call('PUT', path, body)

/** @param {Path} path @returns {Promise<any>} */
export const remove = path => call('DELETE', path)
