// Runs the simulator in a web worker, so that a long run does not freeze the page.

/** The worker's globals. wasm_exec.js defines Go, and the simulator uses request and reply. @type {any} */
const scope = self

/** Downloads, decompresses and compiles the simulator as a stream. */
async function compile() {
  const response = await fetch('../../../sim.wasm.gz')
  if (!response.ok || !response.body) throw new Error(`sim.wasm.gz: ${response.status} ${response.statusText}`)
  // If the server sets Content-Encoding, the browser has already decompressed the file. Check the
  // first byte for the gzip magic number.
  const [copy, file] = response.body.tee(), peek = copy.getReader()
  const {value: firstChunk} = await peek.read()
  peek.cancel()
  const code = firstChunk?.[0] === 0x1f ? file.pipeThrough(new DecompressionStream('gzip')) : file
  return WebAssembly.compileStreaming(new Response(code, {headers: {'Content-Type': 'application/wasm'}}))
}

const program = compile()
scope.importScripts('../../../wasm_exec.js')

onmessage = async ({data: request, ports: [port]}) => {
  try {
    const go = new scope.Go()
    go.env = {PRAETOR_PLANTED: request.bug}
    const instance = await WebAssembly.instantiate(await program, go.importObject)
    Object.assign(scope, {request: JSON.stringify(request), reply: '{"error": "The simulator crashed. See the browser console for details."}'})
    await go.run(instance)
    port.postMessage(scope.reply)
  } catch (error) {
    port.postMessage(JSON.stringify({error: `The simulator cannot run: ${error}`}))
  }
}
