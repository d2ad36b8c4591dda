// A test cluster on loopback addresses: three servers, two clients and, on request, a server in a
// second datacenter.

import {spawn} from 'node:child_process'
import {mkdtemp, rm} from 'node:fs/promises'
import {tmpdir} from 'node:os'
import {join} from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'

/** The timeout for every wait, in milliseconds. It is long enough that only a failing test reaches it,
 * even on a busy machine. */
export const timeout = 120_000

/** Polls condition until it returns a truthy value, and returns that value.
 * @template T @param {string} description @param {() => T | Promise<T>} condition @returns {Promise<T>} */
export async function until(description, condition) {
  for (const deadline = Date.now() + timeout; Date.now() < deadline; await sleep(50)) {
    const result = await Promise.resolve().then(condition).catch(() => undefined)
    if (result) return result
  }
  throw new Error('timed out waiting until ' + description)
}

export class Cluster {
  /** The Go tests use networks below 127.216. */
  net = `127.${220 + (process.pid % 30)}.${(process.pid >> 5) % 250}.`
  names = ['s1', 's2', 's3', 'web1', 'web2']
  /** @type {Map<string, import('node:child_process').ChildProcess>} */
  agents = new Map()
  dir = ''

  /** @param {string} [token] a management token; if set, ACLs are enabled with a default-deny policy */
  constructor(token = '') { this.token = token }

  /** @param {string} name */
  ip = name => this.net + (name === 'far' ? 9 : this.names.indexOf(name) + 1)

  /** Returns the base URL of an agent's API. @param {string} name */
  url = name => `http://${this.ip(name)}:8500/`

  /** @param {string} name "far" is the server of dc2 */
  start(name) {
    const ip = this.ip(name)
    const server = name === 'far' ? ['-server', '-bootstrap-expect=1', '-datacenter=dc2', `-retry-join-wan=${this.net}1`]
      : [...(name.startsWith('s') ? ['-server', '-bootstrap-expect=3'] : []), `-retry-join=${this.net}1`, `-retry-join=${this.net}2`, '-retry-interval=1s']
    const page = process.env.UI_DIR ? ['-ui-dir=' + process.env.UI_DIR] : ['-ui']
    // Long timeouts keep a busy machine from causing elections or node failures. The short hold
    // timeout makes requests fail quickly without a leader.
    const timeouts = '-hcl=performance { raft_multiplier = 10\n rpc_hold_timeout = "3s" }\n gossip_lan { suspicion_mult = 100 }'
    const tokens = {agent: this.token, ...(name.startsWith('s') && {initial_management: this.token})}
    const acl = this.token ? [`-hcl=acl { enabled = true\n default_policy = "deny"\n tokens { ${Object.entries(tokens).map(([kind, secret]) => `${kind} = "${secret}"`).join('\n')} } }`] : []
    const args = ['agent', timeouts, ...acl, ...server, ...page, '-node=' + name, '-bind=' + ip, '-client=' + ip, '-data-dir=' + join(this.dir, name), '-log-level=error']
    this.agents.set(name, spawn(process.env.PRAETOR ?? 'praetor', args, {stdio: ['ignore', 'ignore', 'inherit']}))
  }

  /** Kills an agent with SIGKILL and waits for it to exit. @param {string} name */
  async kill(name) {
    const agent = this.agents.get(name)
    if (!agent || agent.exitCode !== null || agent.signalCode) return
    this.agents.delete(name)
    const exited = new Promise(resolve => agent.once('exit', resolve))
    agent.kill('SIGKILL')
    await exited
  }

  async up() {
    this.dir = await mkdtemp(join(tmpdir(), 'praetor-ui-'))
    this.names.forEach(name => this.start(name))
    await until('all nodes are registered', async () => (await this.get('catalog/nodes')).length === this.names.length)
    await this.waitHealthy()
  }

  /** Waits until every agent responds and reports three healthy voters. */
  async waitHealthy() {
    for (const name of this.names) await until(`${name} sees healthy servers`, async () => (await this.get('operator/autopilot/state', name)).FailureTolerance === 1)
  }

  async down() {
    await Promise.all([...this.agents.keys()].map(name => this.kill(name)))
    await rm(this.dir, {recursive: true, force: true})
  }

  /** Sends a request to an agent, retrying while there is no leader.
   * @param {string} path @param {string} agent @param {RequestInit} [options] @returns {Promise<Response>} */
  request = (path, agent, options) => until(`${agent} responds to ${path}`, async () => {
    const response = await fetch(this.url(agent) + 'v1/' + path, {headers: {'X-Consul-Token': this.token}, ...options})
    return response.status < 500 ? response : undefined
  })

  /** @param {string} path @param {string} [agent] @returns {Promise<any>} */
  get = async (path, agent = 's1') => (await this.request(path, agent)).json()

  /** Returns the value of a key. @param {string} key @param {string} [dc] @returns {Promise<string>} */
  value = async (key, dc = 'dc1') => (await this.request(`kv/${key}?raw&dc=${dc}`, 's1')).text()

  /** @param {string} path @param {unknown} [body] encoded as JSON unless it is a string or bytes @param {string} [agent] @returns {Promise<any>} */
  async put(path, body = '', agent = 's1') {
    const plain = typeof body === 'string' || body instanceof Uint8Array
    const response = await this.request(path, agent, {method: 'PUT', body: plain ? /** @type {any} */ (body) : JSON.stringify(body)})
    const text = await response.text()
    if (!response.ok) throw new Error(`PUT ${path}: ${response.status} ${text}`)
    return text && JSON.parse(text)
  }

  leader = async () => (await this.get('operator/raft/configuration?stale')).Servers.find((/** @type {any} */ s) => s.Leader)?.Node

  /** Registers the services and configuration keys of a small example shop. */
  async populate() {
    const services = [['api', 8080, ['v2', 'public']], ['web', 80, ['nginx', 'public']], ['postgres', 5432, ['sql']], ['redis', 6379, ['cache']], ['checkout', 9000, ['v7']], ['search', 9200, ['v8']]]
    for (const agent of ['web1', 'web2']) {
      for (const [Name, Port, Tags] of services) {
        await this.put('agent/service/register', {Name, Port, Tags, Meta: {team: 'shop'}, Check: {Name: 'HTTP health', CheckID: 'http-' + Name, TTL: '10h', Status: 'passing'}}, agent)
        await this.put('agent/check/update/http-' + Name, {Status: 'passing', Output: 'GET /health: 200 OK'}, agent)
      }
    }
    await until('the catalog has all checks', async () => (await this.get('health/state/passing')).filter(check => check.ServiceID).length === 2 * services.length)
    const keys = {'config/web/port': '8080', 'config/web/features.json': '{\n  "search": true,\n  "checkout": "v7"\n}', 'config/web/banner': 'Free shipping this week', 'config/db/host': '10.0.3.4', 'release': '2.4.1'}
    for (const [key, value] of Object.entries(keys)) await this.put(`kv/${key}?flags=7`, value)
    const {ID} = await this.put('session/create', {Name: 'nightly backup', TTL: '3600s', LockDelay: '0s'}, 'web1')
    await this.put('kv/jobs/backup?acquire=' + ID, 'web1')
  }
}
