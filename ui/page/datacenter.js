// The selected datacenter. It is stored before the URL fragment, as in ?dc=dc2#/services, so every
// link on the page preserves it. Switching datacenters reloads the page, so data from two
// datacenters is never mixed.

import {parse} from './route.js'
import {url, withParams} from './url.js'

/** The datacenter in the URL, or "" for the agent's own datacenter. A link from Consul's UI has it in the route. */
export const selectedDC = typeof location === 'undefined' ? '' : parse(location.hash).dc ?? new URLSearchParams(location.search).get('dc') ?? ''

/** Adds the dc parameter to an API path, unless the path already has one.
 * @param {import('./url.js').Path} path @param {string} [dc] */
export const inDatacenter = (path, dc = selectedDC) => (/[?&]dc=/.test(path) ? path : withParams(path, {dc}))

/** Returns the URL of a page in another datacenter.
 * @param {string} dc @param {string} hash such as "#/services" */
export const datacenterURL = (dc, hash) => url`?dc=${dc}` + hash

/** Reports whether a response says that the agent cannot reach the requested datacenter.
 * @param {{status: number, error?: string} | undefined} response */
export const isUnreachable = response => !!response && response.status >= 500 && /^(No path to datacenter|Remote DC)/.test(response.error ?? '')
