// Runs the simulator beside the page, so that a long run does not freeze it.

/** The globals of the worker: Go's support code defines Go, and the program uses request and reply. @type {any} */
const scope = self

/** Downloads, unpacks and compiles the program, all at the same time. */
async function compile() {
  const answer = await fetch('../../../sim.wasm.gz')
  if (!answer.ok || !answer.body) throw new Error(`sim.wasm.gz: ${answer.status} ${answer.statusText}`)
  // Some hosts declare the compression, and then the browser has undone it. The first byte tells.
  const [copy, file] = answer.body.tee(), peek = copy.getReader()
  const {value: start} = await peek.read()
  peek.cancel()
  const code = start?.[0] === 0x1f ? file.pipeThrough(new DecompressionStream('gzip')) : file
  return WebAssembly.compileStreaming(new Response(code, {headers: {'Content-Type': 'application/wasm'}}))
}

const program = compile()
scope.importScripts('../../../wasm_exec.js')

onmessage = async ({data: request, ports: [port]}) => {
  try {
    const go = new scope.Go()
    go.env = {PRAETOR_PLANTED: request.bug}
    const instance = await WebAssembly.instantiate(await program, go.importObject)
    Object.assign(scope, {request: JSON.stringify(request), reply: '{"error": "The simulator crashed. The console of the browser has the reason."}'})
    await go.run(instance)
    port.postMessage(scope.reply)
  } catch (error) {
    port.postMessage(JSON.stringify({error: `The simulator cannot run: ${error}`}))
  }
}
