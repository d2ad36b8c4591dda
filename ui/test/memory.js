// Checks the page for memory leaks by applying thousands of changes and measuring the heap after
// garbage collection. $PRAETOR must be the path of a praetor binary.
//
//   node ui/test/memory.js [changes]

import {chromium} from 'playwright-core'
import {Cluster} from './cluster.js'

const changes = Number(process.argv[2] ?? 5000)
const cluster = new Cluster()
await cluster.up()
await cluster.populate()
const browser = await chromium.launch({executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium'})
const page = await browser.newPage({reducedMotion: 'reduce'})
const tools = await page.context().newCDPSession(page)
await page.goto(cluster.url('s1') + 'ui/#/services')

/** @param {number} after */
async function measure(after) {
  await tools.send('HeapProfiler.collectGarbage')
  const {usedSize} = await tools.send('Runtime.getHeapUsage')
  const {nodes, jsEventListeners} = await tools.send('Memory.getDOMCounters')
  console.log(`after ${after} changes: ${(usedSize / 2 ** 20).toFixed(1)} MiB, ${nodes} DOM nodes, ${jsEventListeners} listeners`)
}

const pages = ['services/web', 'nodes/web1', 'kv/config/web/port', 'sessions', 'cluster', 'members', 'events', 'datacenters', 'services']
for (let i = 0; i <= changes; i++) {
  if (i % 50 === 0) await page.evaluate(hash => { location.hash = '#/' + hash }, pages[(i / 50) % pages.length])
  if (i % (changes / 10) === 0) await measure(i)
  const Status = i % 2 ? 'passing' : 'critical'
  await cluster.put('catalog/register', {Node: `node${i % 40}`, Address: '10.9.9.9', Service: {Service: 'changing', Port: i % 60_000}, Check: {CheckID: 'c', Name: 'C', ServiceID: 'changing', Status, Output: `change ${i}`}})
}
await browser.close()
await cluster.down()
