// The parts of the page that need no browser.

import assert from 'node:assert/strict'
import {test} from 'node:test'
import {edited, missingRight, stores} from '../page/acl.js'
import {link, parse} from '../page/address.js'
import {parseJSON} from '../page/api.js'
import {curl, praetor, quote, writes} from '../page/copy.js'
import {flatten, places, rings, roundTrip} from '../page/distance.js'
import {filtered, search} from '../page/filter.js'
import {find} from '../page/find.js'
import {folders, objection, parent, plan, transactions, tree} from '../page/folder.js'
import {failingFirst, telling, worst} from '../page/health.js'
import {checksChanged, leaderChanged, remember} from '../page/history.js'
import {committed, logs} from '../page/quorum.js'
import {sentence} from '../page/sentence.js'
import {bytesFrom, bytesOf, compare, hexDump, hexFault, hexOf, jsonFault, textOf, toBase64} from '../page/value.js'
import {duration, list, milliseconds} from '../page/words.js'

test('every key comes back from its address', () => {
  for (const id of ['a@b:c', '50%', 'a b', '#x', 'a//b', 'a/../x', 'create', 'edit?new=1', 'a&b=c', 'ü/', '/a']) {
    assert.deepEqual(parse(link('kv', id, {q: id})), {page: 'kv', id, query: {q: id}})
  }
})

test("an address of Consul's page leads to the same thing", () => {
  assert.deepEqual(parse('#/dc1/services/web/instances'), {page: 'services', id: 'web', query: {}, dc: 'dc1'})
  assert.deepEqual(parse('#/dc1/kv/a/b/'), {page: 'kv', id: 'a/b/', query: {}, dc: 'dc1'})
  assert.equal(parse('#/dc1/kv/a/b/edit').id, 'a/b')
  assert.equal(parse('#/kv/a/edit').id, 'a/edit')
  assert.equal(parse('#/nowhere').page, 'services')
})

test('flags keep all their 64 bits', () => {
  const text = '[{"Key":"a","Flags":18446744073709551615,"Value":"MQ=="}]'
  const [entry] = parseJSON(text)
  assert.equal(entry.Flags, '18446744073709551615')
  assert.match(transactions('copy', plan('copy', [entry], 'a', 'b'))[0], /"Flags":18446744073709551615,/)
})

test('bytes are text only if a text field gives them back', () => {
  const there = (/** @type {number[]} */ ...bytes) => textOf(Uint8Array.from(bytes))
  for (const text of ['', 'plain', 'ü €\n\ttab', '\ufeffwith a mark', 'one\r\ntwo\r\n']) {
    const bytes = new TextEncoder().encode(text)
    const shown = textOf(bytes)
    assert(shown, JSON.stringify(text))
    assert.doesNotMatch(shown.text, /\r/)
    assert.deepEqual(bytesFrom(shown), bytes)
  }
  assert.equal(there(0xff, 0xfe), null, 'not UTF-8')
  assert.equal(there(65, 0, 66), null, 'a zero byte')
  assert.equal(there(65, 13, 10, 66, 10), null, 'two kinds of line ends')
  assert.deepEqual(bytesOf(toBase64(Uint8Array.from([0, 255, 128]))), Uint8Array.from([0, 255, 128]))
  assert.equal(hexDump(Uint8Array.from([0x50, 0x4b, 3])), '00000000  50 4b 03                                         PK.')
})

test('JSON is checked where it is meant', () => {
  assert.equal(jsonFault('a', 'no JSON'), '')
  assert.notEqual(jsonFault('a.json', 'no JSON'), '')
  assert.notEqual(jsonFault('a', '{"b": }'), '')
  assert.deepEqual(compare('a\nb', 'a\nc').right, [{line: 'a', only: false}, {line: 'c', only: true}])
})

const entry = (/** @type {string} */ Key, more = {}) => ({Key, Value: 'MQ==', Flags: 7, ModifyIndex: 9, ...more})

test('a folder is renamed in one transaction that changes what was shown, or nothing', () => {
  const steps = plan('rename', [entry('a/x'), entry('a/b/y')], 'a/', 'c/')
  assert.deepEqual(steps.map(step => step.to), ['c/x', 'c/b/y'])
  assert.equal(objection(steps, new Set()), '')
  assert.match(objection(steps, new Set(['c/x'])), /already/)
  assert.match(objection(plan('rename', [entry('a/x', {Session: 's'})], 'a/', 'c/'), new Set()), /locked/)
  const [body, ...more] = transactions('rename', steps)
  assert.equal(more.length, 0)
  assert.deepEqual(JSON.parse(body).slice(0, 2), [
    {KV: {Verb: 'cas', Key: 'c/x', Value: 'MQ==', Flags: 7, Index: 0}}, {KV: {Verb: 'delete-cas', Key: 'a/x', Index: 9}}])
  const many = Array.from({length: 130}, (_, i) => entry('a/' + i))
  assert.deepEqual(transactions('rename', plan('rename', many, 'a/', 'b/')).map(text => JSON.parse(text).length), [128, 128, 4])
})

test('the tree is open on the way to a key', () => {
  /** @type {Record<string, string[]>} */
  const keys = {'': ['a', 'b/', 'c/'], 'b/': ['b/', 'b/d', 'b/e/'], 'b/e/': ['b/e/f']}
  assert.deepEqual(tree('b/e/f', folder => keys[folder] ?? []).map(b => '  '.repeat(b.depth) + b.name), ['b/', '  e/', '    f', '  d', 'c/', 'a'])
  // What is in a folder on the way may not be known yet, or never asked.
  assert.deepEqual(tree('b/e/f', folder => (folder === 'b/' ? undefined : keys[folder] ?? [])).map(b => '  '.repeat(b.depth) + b.name), ['b/', '  e/', '    f', 'c/', 'a'])
  assert.deepEqual(folders('a/b/c'), ['', 'a/', 'a/b/'])
  assert.deepEqual(['a', 'a/b', 'a/b/'].map(parent), ['', 'a/', 'a/'])
})

const check = (/** @type {string} */ Node, /** @type {any} */ Status, more = {}) => ({Node, Status, CheckID: 'c', Name: 'C', Output: '', ServiceID: '', ServiceName: '', ...more})
const gone = (/** @type {string} */ node) => check(node, 'critical', {CheckID: 'serfHealth'})
const server = (/** @type {string} */ Name, more = {}) => /** @type {any} */ ({ID: Name, Name, Healthy: true, Status: 'voter', NodeType: 'voter', LastIndex: 9, ...more})
const three = {Healthy: true, FailureTolerance: 1, Leader: 's2', Servers: {s1: server('s1'), s2: server('s2'), s3: server('s3')}}

test('the sentence says how things stand', () => {
  const say = (/** @type {any} */ facts) => { const said = sentence({autopilot: three, leaderless: false, services: 41, ...facts}); return `${said?.level}: ${said?.parts.map(part => part.text).join('')}` }
  assert.equal(say({}), 'good: 3 servers, s2 leads, one may fail. All 41 services are healthy.')
  assert.equal(say({failing: [check('web1', 'critical', {ServiceName: 'api'})]}), 'bad: 3 servers, s2 leads, one may fail. api fails on web1.')
  assert.equal(say({failing: [check('web1', 'warning', {ServiceName: 'api'})]}), 'warn: 3 servers, s2 leads, one may fail. api has warnings on web1.')
  assert.equal(say({failing: [gone('web7'), check('web7', 'critical', {ServiceName: 'api'})], lost: new Map([['web7', ['web', 'api']]])}),
    'bad: 3 servers, s2 leads, one may fail. Node web7 is gone, and with it instances of api and web.')
  assert.equal(say({autopilot: {...three, FailureTolerance: 0, Servers: {...three.Servers, s3: server('s3', {Healthy: false})}}}),
    'bad: 3 servers, s2 leads, but s3 is not healthy: no other may fail now. All 41 services are healthy.')
  assert.match(say({leaderless: true}), /^bad: There is no leader/)
  assert.equal(sentence({leaderless: false}), null)
})

test('what fails comes first, and then numbers count as numbers', () => {
  const nodes = [check('web10', 'passing'), check('web9', 'passing'), check('db', 'critical')]
  assert.deepEqual(failingFirst(nodes, n => n.Status, n => n.Node).map(n => n.Node), ['db', 'web9', 'web10'])
  assert.equal(worst(nodes), 'critical')
  assert.equal(worst([]), 'passing')
  assert.equal(telling([gone('a'), check('a', 'critical', {ServiceID: 's'})])?.ServiceID, 's')
  const found = (/** @type {string} */ text) => search(nodes, text, n => n.Node, n => n.Status).map(n => n.Node)
  assert.deepEqual(found('WEB 1'), ['web10'])
  assert.deepEqual(found('is:failing'), ['db'])
  assert.deepEqual(found('Status == critical'), ['web10', 'web9', 'db'], 'an expression is for the agent')
  assert.equal(filtered('/v1/a?stale', '"v2" in Tags'), '/v1/a?stale&filter=%22v2%22%20in%20Tags')
  assert.equal(filtered('/v1/a', 'web is:critical'), '/v1/a')
})

test('differences between answers are told', () => {
  const told = checksChanged([check('a', 'warning'), check('b', 'critical')], [check('a', 'critical')], 5)
  assert.deepEqual(told.map(h => h.text), ['Node a: C is critical', 'Node b: C is passing again, or removed'])
  assert.deepEqual(leaderChanged('s1', 's1', 5), [])
  /** @type {any[]} */
  const known = []
  remember(known, leaderChanged('s1', '', 5))
  remember(known, leaderChanged('s1', '', 6))
  assert.deepEqual(known.map(h => [h.text, h.times]), [['There is no leader', 2]])
})

test('what a majority has is committed', () => {
  const servers = [server('s1', {LastIndex: 9, Status: 'leader'}), server('s2', {LastIndex: 7}), server('s3', {LastIndex: 3})]
  assert.equal(committed(servers), 7)
  assert.equal(committed(servers.slice(0, 2)), 7)
  assert.equal(logs(servers, 4).map(log => log.cells.map(cell => cell.state[0]).join('')).join(' '), 'ccoo' + ' ccaa' + ' aaaa')
})

test('round trips and the map', () => {
  const at = (/** @type {number} */ x) => ({Vec: [x, 0, 0], Height: 0.001, Adjustment: 0, Error: 0})
  assert.equal(roundTrip(at(0), at(0.01)).toFixed(4), '0.0120')
  const [a, b, c] = flatten([[0, 0, 0], [0, 2, 0], [0, 4, 0]])
  assert(Math.abs(Math.abs(a[0] - b[0]) - 2) < 1e-6 && Math.abs(Math.abs(a[0] - c[0]) - 4) < 1e-6, 'as far from each other as they were')
  assert.deepEqual(rings(0.9).map(r => r.toFixed(1)), ['0.2', '0.4', '0.6', '0.8'])
  assert.deepEqual(flatten([]), [])
  const near = [{x: 0, y: 0}, {x: 20, y: 0}, {x: 40, y: 0}, {x: 500, y: 0}]
  assert.deepEqual(places(near, near.map(() => 'a name'), 10).map(place => place && place.y), [-12, 20, -12, -12], 'beside each other they take turns')
  assert.equal(places(near.map(() => near[0]), near.map(() => 'a name'), 10).filter(Boolean).length, 4, 'around one point there is room for four')
})

test('commands can be pasted into a shell', () => {
  assert.equal(quote("it's"), "'it'\\''s'")
  assert.equal(curl('txn', {method: 'PUT', body: '[1, 2]'}).text, "curl -X PUT --data-raw '[1, 2]' http://127.0.0.1:8500/v1/txn")
  assert.equal(praetor('kv get', 'a b').text, "praetor kv get 'a b'")
})

test('words', () => {
  assert.equal(list(['a', 'b', 'c', 'd']), 'a, b and 2 more')
  assert.equal(milliseconds('1m2.5s'), 62_500)
  assert.equal(milliseconds('500µs'), 0.5)
  assert.equal(duration(7_200_000), '2 h')
  const place = (/** @type {string} */ name) => ({kind: 'kv', name, more: '', href: ''})
  assert.deepEqual(find([place('config/web'), place('cobweb'), place('web')], 'web').map(p => p.name), ['web', 'config/web', 'cobweb'])
})

test('bytes come back from their hex digits, and only from whole ones', () => {
  const bytes = Uint8Array.from({length: 256}, (_, i) => i)
  assert.deepEqual(bytesFrom({text: hexOf(bytes), crlf: false, hex: true}), bytes)
  assert.equal(hexOf(Uint8Array.of(0x89, 0x50)), '89 50')
  assert.deepEqual(['89 5', '0x89', '', 'FF\n00'].map(text => hexFault(text) !== ''), [true, true, false, false])
})

test('a command writes just what the page would', () => {
  const commands = (/** @type {string} */ text) => writes('a b', new TextEncoder().encode(text), 7, 3).map(command => command.text)
  assert.match(commands("it's")[0], /--data-raw 'it'\\''s'/)
  for (const text of ['@file', '-', 'a\r\nb', '\0']) { // of which a command would make something else
    assert(commands(text).every(command => command.includes(btoa(text))), text)
  }
})

test('a refusal names the right that is missing', () => {
  assert.deepEqual(missingRight(`Permission denied: anonymous token lacks permission 'key:read' on "a \\"b\\"". More`), {resource: 'key', access: 'read', name: 'a "b"'})
  assert.deepEqual(missingRight("lacks permission 'acl:write': no rule"), {resource: 'acl', access: 'write', name: ''})
  assert.equal(missingRight('ACL not found'), undefined)
})

test('a form keeps what it does not show of a token, and leaves out the secret', () => {
  const kept = {AccessorID: 'a', Local: true, ExpirationTime: 'soon', TemplatedPolicies: [{TemplateName: 'builtin/dns'}]}
  const typed = new URLSearchParams('description=new&role=r&services=db:dc1,dc2&nodes=n1')
  assert.deepEqual(edited('token', {...kept, SecretID: 's', Policies: [{ID: 'p'}]}, typed, 'dc1'), {
    ...kept, Description: 'new', Policies: [], Roles: [{ID: 'r'}],
    ServiceIdentities: [{ServiceName: 'db', Datacenters: ['dc1', 'dc2']}], NodeIdentities: [{NodeName: 'n1', Datacenter: 'dc1'}],
  })
  assert.equal(stores('token', edited('token', {}, typed, 'dc1'))[1].text, 'praetor acl token create -description=new -role-id=r -service-identity=db:dc1,dc2 -node-identity=n1:dc1')
})
