// The client for the web worker that runs the simulator. index.html loads this module first, so
// that the WebAssembly download starts immediately.

/** The types mirror those of package play.
 * @typedef {{at: number, step: string}} Fault
 * @typedef {{error: string, text?: string, title?: string, trace?: string, hash?: string, virtual?: number, rule?: string, detail?: string,
 *   view?: import('../../story/player.js').View | null, partial?: boolean}} Reply */

function start() {
  const worker = new Worker(new URL('worker.js', import.meta.url))
  /** Resolves all pending requests when the worker stops. @type {PromiseWithResolvers<Reply>} */
  const stopped = Promise.withResolvers()
  worker.onerror = () => stopped.resolve({error: 'The simulator could not be loaded. Reload the page.'})
  return {worker, stopped, previous: /** @type {Promise<unknown>} */ (Promise.resolve())}
}

let current = start()

/** Runs a simulation. Runs are queued because the worker has only one request and one reply variable.
 * @param {import('./setup.js').Setup & {fault?: Fault, preview?: boolean}} request @returns {Promise<Reply>} */
export function simulate(request) {
  const {worker, stopped, previous} = current
  const reply = previous.then(() => new Promise(resolve => {
    const {port1, port2} = new MessageChannel()
    port1.onmessage = ({data}) => { port1.close(); resolve(JSON.parse(data)) }
    worker.postMessage(request, [port2])
  }))
  current.previous = reply
  return Promise.race([reply, stopped.promise])
}

/** Cancels all runs, so that the next run does not wait for them. */
export function stop() {
  current.worker.terminate()
  current.stopped.resolve({error: 'The run was stopped.'})
  current = start()
}
