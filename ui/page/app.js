// State shared by all modules: the current route and the agent's responses. A module reads this
// state and calls app.draw after a change, instead of modifying the DOM directly.

import {parse, link} from './route.js'
import {Live} from './live.js'

/** @typedef {import('./vendor/lit-html.js').Template} Template */
/** @typedef {import('./route.js').Route} Route */
/** @typedef {import('./copy.js').Command} Command */

/** A page renders a route from the agent's responses.
 * @typedef {object} Page
 * @property {string} name used in routes
 * @property {string} title
 * @property {string} shortcut the key that opens the page after "g"
 * @property {string} [permissions] the permissions required to see all rows
 * @property {(route: Route) => import('./url.js').Path[]} paths the API paths to watch
 * @property {(route: Route) => Template} draw
 * @property {(route: Route) => Command[]} copy the equivalent commands
 */

/** Returns fn(), or fallback() if fn throws. An agent of a different version may send a response that
 * the page cannot parse, and that must not break the rest of the page.
 * @template T @param {() => T} fn @param {() => T} fallback @returns {T} */
export function tryOr(fn, fallback) {
  try {
    return fn()
  } catch (error) {
    console.error(error)
    return fallback()
  }
}

let renderer = () => {}
let drawPending = false
/** @type {(() => void)[]} */
const afterDraw = []

export const app = {
  /** @type {Route} */
  route: parse(typeof location === 'undefined' ? '' : location.hash),

  /** @type {Live} */
  live: /** @type {any} */ (undefined),

  /** The list that the arrow keys navigate.
   * @type {{hrefs: string[], selected: number}} */
  list: {hrefs: [], selected: -1},

  /** Returns the body of the last successful response for a path, or undefined.
   * @param {string} path @returns {any} */
  body: path => app.live.responses.get(path)?.body,

  /** Reports whether any response has arrived for a path, including "not found".
   * @param {string} path */
  hasResponse: path => app.live.responses.has(path),

  /** Schedules a redraw for the next animation frame.
   * @param {() => void} [callback] called after the redraw */
  draw(callback) {
    if (callback) afterDraw.push(callback)
    if (drawPending) return
    drawPending = true
    const paint = () => {
      drawPending = false
      renderer()
      afterDraw.splice(0).forEach(f => f())
    }
    document.hidden ? setTimeout(paint) : requestAnimationFrame(paint)
  },

  /** Redraws synchronously, for callers that need the DOM to be up to date. */
  drawNow: () => renderer(),

  /** @param {() => void} paint */
  setRenderer: paint => { renderer = paint },

  /** Updates the route's query parameters without adding a history entry.
   * @param {Record<string, string>} query */
  updateQuery(query) {
    history.replaceState(null, '', link(app.route.page, app.route.id, {...app.route.query, ...query}))
    app.route = parse(location.hash)
    app.draw()
  },

  /** Announces text to screen readers.
   * @param {string} text */
  announce(text) {
    const region = document.getElementById('announcer')
    if (region) region.textContent = text
  },
}
