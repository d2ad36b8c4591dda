// Live updates. All watched paths share one connection, which is closed while the tab is hidden.
// live.go has the server side and describes the line format.

import {parseJSON} from './api.js'
import {inDatacenter} from './datacenter.js'
import {credentials} from './token.js'
import {withParams} from './url.js'

/** @typedef {import('./url.js').Path} Path */
/** @typedef {{status: number, leader: boolean, age: number, index: string, filtered?: boolean, body?: any, error?: string}} LiveResponse */

/** The longest the connection may be idle, in milliseconds. The agent sends a line every 5 seconds. */
const idleTimeout = 12_000

export class Live {
  /** @type {Map<string, LiveResponse>} the latest response for each path */
  responses = new Map()
  /** @type {'connecting' | 'live' | 'disconnected' | 'rejected'} */
  state = 'connecting'
  /** The HTTP status with which the agent or a proxy rejected the connection, or 0. */
  rejectedStatus = 0
  /** The time when the last line arrived, or 0 if none has. */
  lastReceived = 0
  /** The page version that the agent first reported, and whether it has changed since. */
  version = ''
  hasNewVersion = false

  /** @type {Path[]} */
  #paths = []
  /** @type {AbortController | undefined} */
  #controller
  #failures = 0
  #retry = 0

  /** @param {() => void} onChange called when a response or the state changes */
  constructor(onChange) {
    this.onChange = onChange
    document.addEventListener('visibilitychange', () => (document.hidden ? this.#close() : this.#connect()))
    addEventListener('online', () => this.#connect())
  }

  /** Replaces the set of watched paths. Earlier responses stay cached, so that
   * navigating back to a list does not flicker.
   * @param {Path[]} paths */
  watch(paths) {
    paths = [...new Set(paths)]
    if (paths.join('\n') === this.#paths.join('\n')) return
    this.#paths = paths
    const watched = /** @type {Set<string>} */ (new Set(paths))
    for (const [path, response] of this.responses) if (!watched.has(path)) response.index = '' // permissions can change without the index changing
    if (this.responses.size > 40) for (const path of this.responses.keys()) if (!watched.has(path)) this.responses.delete(path)
    this.#connect()
  }

  #close() {
    clearTimeout(this.#retry)
    this.#controller?.abort()
    this.#controller = undefined
  }

  async #connect() {
    this.#close()
    if (document.hidden || this.#paths.length === 0) return
    const controller = (this.#controller = new AbortController())
    const paths = this.#paths
    // With the index of the previous response, a query blocks.
    const asks = paths.map(path => withParams(inDatacenter(path), {index: this.responses.get(path)?.index}))
    this.rejectedStatus = 0
    try {
      const response = await fetch(asks.reduce((live, ask) => withParams(live, {ask}), 'live'), {signal: controller.signal, headers: credentials()})
      if (response.status >= 400 && response.status < 500) this.rejectedStatus = response.status
      if (!response.ok || !response.body) throw new Error(`the agent returned status ${response.status}`)
      await readLines(response.body, controller, line => this.#handleLine(paths, line))
    } catch {
      // we aborted, the network failed, or the agent stopped
    }
    if (this.#controller !== controller) return // a newer connection replaced this one
    this.state = this.rejectedStatus ? 'rejected' : 'disconnected'
    this.onChange()
    this.#retry = setTimeout(() => this.#connect(), Math.min(300 * 2 ** this.#failures++, 5000))
  }

  /** @param {string[]} paths @param {string} text */
  #handleLine(paths, text) {
    const line = parseJSON(text)
    const reconnected = this.state !== 'live'
    this.state = 'live'
    this.lastReceived = Date.now()
    this.#failures = 0
    if (line.version !== undefined) {
      this.version ||= line.version
      this.hasNewVersion = line.version !== this.version
    }
    if (line.ask === undefined) {
      if (reconnected) this.onChange()
      return
    }
    const path = paths[line.ask]
    const before = this.responses.get(path)
    if (line.error && line.status !== 403 && before?.body !== undefined) line.body = before.body // stale data is better than none
    this.responses.set(path, line)
    this.onChange()
  }
}

/** Calls onLine for every line, until the stream ends or is idle for too long.
 * @param {ReadableStream<Uint8Array>} body @param {AbortController} controller @param {(line: string) => void} onLine */
async function readLines(body, controller, onLine) {
  const reader = body.pipeThrough(/** @type {any} */ (new TextDecoderStream())).getReader()
  let partialLine = ''
  for (;;) {
    const timeout = setTimeout(() => controller.abort(), idleTimeout)
    const {done, value} = await reader.read().finally(() => clearTimeout(timeout))
    if (done) return
    const parts = (partialLine + value).split('\n')
    partialLine = parts.pop() ?? ''
    parts.forEach(onLine)
  }
}
