// The page's side of the worker that runs the simulator. index.html loads this module first, so
// that the download of the program starts at once.

/** The types mirror those of package play.
 * @typedef {{at: number, step: string}} Fault
 * @typedef {{error: string, text?: string, title?: string, trace?: string, hash?: string, virtual?: number, rule?: string, detail?: string,
 *   view?: import('../../story/player.js').View | null, partial?: boolean}} Reply */

function start() {
  const worker = new Worker(new URL('worker.js', import.meta.url))
  /** Answers all requests once the worker is gone. @type {PromiseWithResolvers<Reply>} */
  const gone = Promise.withResolvers()
  worker.onerror = () => gone.resolve({error: 'The simulator could not be loaded. Load the page again.'})
  return {worker, gone, previous: /** @type {Promise<unknown>} */ (Promise.resolve())}
}

let current = start()

/** Plays a run. The worker has one pair of variables for request and reply, so runs take turns.
 * @param {import('./setup.js').Setup & {fault?: Fault, preview?: boolean}} request @returns {Promise<Reply>} */
export function simulate(request) {
  const {worker, gone, previous} = current
  const reply = previous.then(() => new Promise(resolve => {
    const {port1, port2} = new MessageChannel()
    port1.onmessage = ({data}) => { port1.close(); resolve(JSON.parse(data)) }
    worker.postMessage(request, [port2])
  }))
  current.previous = reply
  return Promise.race([reply, gone.promise])
}

/** Ends all runs, so that the next one does not wait for them. */
export function stop() {
  current.worker.terminate()
  current.gone.resolve({error: 'The run was stopped.'})
  current = start()
}
