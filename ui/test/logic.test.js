// Unit tests of the modules that do not need a browser.

import assert from 'node:assert/strict'
import {test} from 'node:test'
import {applyForm, missingPermission, saveCommands} from '../page/acl.js'
import {link, parse} from '../page/route.js'
import {parseJSON} from '../page/api.js'
import {curl, deleteCommand, keyOperands, praetor, quote, writeCommands} from '../page/copy.js'
import {projectToPlane, placeLabels, rings, roundTrip} from '../page/distance.js'
import {withFilter, search} from '../page/filter.js'
import {find} from '../page/find.js'
import {destination, dryRun, folders, planError, parent, plan, transactions, tree} from '../page/folder.js'
import {failingFirst, mostRelevant, worst} from '../page/health.js'
import {commitIndex, logTails} from '../page/quorum.js'
import {summarize} from '../page/summary.js'
import {v1} from '../page/url.js'
import {bytesFrom, bytesOf, diffLines, hexDump, hexError, hexOf, jsonError, textOf, toBase64} from '../page/value.js'
import {duration, hostPort, joinNames, milliseconds} from '../page/format.js'

test('keys round-trip through routes', () => {
  for (const id of ['a@b:c', '50%', 'a b', '#x', 'a//b', 'a/../x', 'create', 'edit?new=1', 'a&b=c', 'ü/', '/a']) {
    assert.deepEqual(parse(link('kv', id, {q: id})), {page: 'kv', id, query: {q: id}})
  }
})

test("routes from Consul's UI are accepted", () => {
  assert.deepEqual(parse('#/dc1/services/web/instances'), {page: 'services', id: 'web', query: {}, dc: 'dc1'})
  assert.deepEqual(parse('#/dc1/kv/a/b/'), {page: 'kv', id: 'a/b/', query: {}, dc: 'dc1'})
  assert.equal(parse('#/dc1/kv/a/b/edit').id, 'a/b')
  assert.equal(parse('#/kv/a/edit').id, 'a/edit')
  assert.equal(parse(link('services', 'team/api')).id, 'team/api')
  assert.equal(parse('#/dc1/services/team%2Fapi/instances').id, 'team/api')
  assert.equal(parse('#/nowhere').page, 'services')
})

test('flags preserve all 64 bits', () => {
  const text = '[{"Key":"a","Flags":18446744073709551615,"Value":"MQ=="}]'
  const [entry] = parseJSON(text)
  assert.equal(entry.Flags, '18446744073709551615')
  assert.match(transactions('copy', plan('copy', [entry], 'a', 'b'))[0].body, /"Flags":18446744073709551615,/)
})

test('a value is text only if it round-trips through a text field', () => {
  const decode = (/** @type {number[]} */ ...bytes) => textOf(Uint8Array.from(bytes))
  for (const text of ['', 'plain', 'ü €\n\ttab', '\ufeffwith a mark', 'one\r\ntwo\r\n']) {
    const bytes = new TextEncoder().encode(text)
    const shown = textOf(bytes)
    assert(shown, JSON.stringify(text))
    assert.doesNotMatch(shown.text, /\r/)
    assert.deepEqual(bytesFrom(shown), bytes)
  }
  assert.equal(decode(0xff, 0xfe), null, 'not UTF-8')
  assert.equal(decode(65, 0, 66), null, 'a zero byte')
  assert.equal(decode(65, 13, 10, 66, 10), null, 'mixed line endings')
  assert.deepEqual(bytesOf(toBase64(Uint8Array.from([0, 255, 128]))), Uint8Array.from([0, 255, 128]))
  assert.equal(hexDump(Uint8Array.from([0x50, 0x4b, 3])), '00000000  50 4b 03                                         PK.')
})

test('values that look like JSON are validated', () => {
  assert.equal(jsonError('a', 'no JSON'), '')
  assert.notEqual(jsonError('a.json', 'no JSON'), '')
  assert.notEqual(jsonError('a', '{"b": }'), '')
  assert.notEqual(jsonError('a', '[\n  {"b": 1},\n]'), '')
  for (const text of ['[main]\na = 1', '[[servers]]', '{{ key "a" }}', '{"a": {{ .Port }}}']) assert.equal(jsonError('a', text), '', text)
  assert.deepEqual(diffLines('a\nb', 'a\nc').right, [{line: 'a', only: false}, {line: 'c', only: true}])
})

const entry = (/** @type {string} */ Key, overrides = {}) => ({Key, Value: 'MQ==', Flags: 7, ModifyIndex: 9, ...overrides})

test('a folder rename uses conditional transactions that match the plan', () => {
  const steps = plan('rename', [entry('a/x'), entry('a/b/y')], 'a/', 'c/')
  assert.deepEqual(steps.map(step => step.to), ['c/x', 'c/b/y'])
  assert.equal(planError('rename', steps, new Set()), '')
  assert.match(planError('rename', steps, new Set(['c/x'])), /already/)
  assert.match(planError('rename', plan('rename', [entry('a/x', {Session: 's'})], 'a/', 'c/'), new Set()), /locked/)
  const [{body}, ...more] = transactions('rename', steps)
  assert.equal(more.length, 0)
  assert.deepEqual(JSON.parse(body).slice(0, 2), [
    {KV: {Verb: 'cas', Key: 'c/x', Value: 'MQ==', Flags: 7, Index: 0}}, {KV: {Verb: 'delete-cas', Key: 'a/x', Index: 9}}])
  const many = Array.from({length: 130}, (_, i) => entry('a/' + i))
  assert.deepEqual(transactions('rename', plan('rename', many, 'a/', 'b/')).map(batch => JSON.parse(dryRun(batch)).length), [127, 127, 9])
})

test('a plan is checked before it runs', () => {
  assert.deepEqual([['t/pw', 't/dest/'], ['t/pw', 't/dest'], ['t/', 'u'], ['pw', '/']].map(([from, to]) => destination(from, to)), ['t/dest/pw', 't/dest', 'u/', '/pw'])
  const error = (/** @type {any} */ action, /** @type {string} */ to, overrides = {}) => planError(action, plan(action, [entry('a', overrides)], 'a', to), new Set())
  assert.equal(error('copy', 'b', {Session: 's'}), '')
  assert.match(error('delete', '', {Session: 's'}), /locked/)
  assert.match(error('rename', ''), /Enter a name/)
  assert.match(error('rename', 'a'), /same/)
  assert.match(error('rename', 'b/../c'), /cannot contain/)
  const sizes = transactions('rename', plan('rename', [entry('a/1'), entry('a/2', {Value: 'A'.repeat(600_000)}), entry('a/3'), entry('a/4')], 'a/', 'b/'))
  assert.deepEqual(sizes.map(batch => batch.steps.length), [1, 1, 2])
})

test('copied commands name exactly one key', () => {
  assert.deepEqual(['a', '-all', '/a', '/-a', '//a'].map(key => keyOperands(key).join(' ')), ['a', '-- -all', '//a', '//-a', '///a'])
  assert.equal(deleteCommand([entry('-all'), entry('/a b')]).text, "praetor kv delete -cas -modify-index=9 -- -all &&\npraetor kv delete -cas -modify-index=9 '//a b'")
  assert.deepEqual(['/', '/a', '/a/', 'a//'].map(parent), ['', '/', '/', 'a/'])
})

test('the tree expands the ancestors of a key', () => {
  /** @type {Record<string, string[]>} */
  const keys = {'': ['a', 'b/', 'c/'], 'b/': ['b/', 'b/d', 'b/e/'], 'b/e/': ['b/e/f']}
  assert.deepEqual(tree('b/e/f', folder => keys[folder] ?? []).map(b => '  '.repeat(b.depth) + b.name), ['b/', '  e/', '    f', '  d', 'c/', 'a'])
  // The contents of an ancestor folder may not have loaded yet, or may not be watched.
  assert.deepEqual(tree('b/e/f', folder => (folder === 'b/' ? undefined : keys[folder] ?? [])).map(b => '  '.repeat(b.depth) + b.name), ['b/', '  e/', '    f', 'c/', 'a'])
  assert.deepEqual(folders('a/b/c'), ['', 'a/', 'a/b/'])
  assert.deepEqual(['a', 'a/b', 'a/b/'].map(parent), ['', 'a/', 'a/'])
})

const check = (/** @type {string} */ Node, /** @type {any} */ Status, overrides = {}) => ({Node, Status, CheckID: 'c', Name: 'C', Output: '', ServiceID: '', ServiceName: '', ...overrides})
const failedNode = (/** @type {string} */ node) => check(node, 'critical', {CheckID: 'serfHealth'})
const server = (/** @type {string} */ Name, overrides = {}) => /** @type {any} */ ({ID: Name, Name, Healthy: true, Status: 'voter', NodeType: 'voter', LastIndex: 9, ...overrides})

test('the summary puts the diagnosis into words, worst first', () => {
  const Quorum = {OK: true, Leader: 's2', Voters: 3, Reachable: 3, Needed: 2, Summary: '', Servers: []}
  const service = (/** @type {string} */ Name, /** @type {string} */ Status, overrides = {}) => ({Name, Status, Critical: 0, Warning: 0, Maintenance: 0, Total: 3, Node: 'web1', ...overrides})
  const summaryText = (/** @type {any} */ status) => {
    const {level, parts} = summarize({Level: 'ok', Time: '2026-01-01T03:12:00Z', Quorum, FailedNodes: [], UnhealthyNodes: [], Services: [], ...status}, 41)
    return `${level}: ${parts.map(part => part.text).join('').replace('3 servers, leader s2, can tolerate 1 failure.', '…')}`
  }
  assert.equal(summaryText({}), 'good: … All 41 services are healthy.')
  assert.equal(summaryText({Filtered: true}), ': … No failing checks are visible to your token.')
  assert.equal(summaryText({Level: 'critical', FailedNodes: [{Node: 'web7'}], Services: [
    service('search', 'critical', {Critical: 3, Since: '2026-01-01T03:00:00Z'}), service('api', 'warning', {Critical: 2}), service('db', 'warning', {Warning: 1}), service('grafana', 'maintenance', {Maintenance: 1})]}),
  'bad: … search has no working instance (12 min). api is failing on 2 of 3 instances. db has warnings on web1. grafana is in maintenance on web1. Node web7 is down.')
  assert.match(summaryText({Level: 'warning', Quorum: {...Quorum, Reachable: 2, Summary: '2 of 3 servers reachable, 2 needed; s1 failed'}}), /^warn: 2 of 3 .* s1 failed\. The leader is s2\./)
  assert.match(summaryText({Quorum: {...Quorum, OK: false, Summary: '1 of 3 servers reachable, 2 needed; s1 and s2 failed'}}), /^bad: There is no leader: 1 of 3 .* s1 and s2 failed\./)
})

test('failing items sort first, and names sort in natural order', () => {
  const nodes = [check('web10', 'passing'), check('web9', 'passing'), check('db', 'critical')]
  assert.deepEqual(failingFirst(nodes, n => n.Status, n => n.Node).map(n => n.Node), ['db', 'web9', 'web10'])
  assert.equal(worst(nodes), 'critical')
  assert.equal(worst([]), 'passing')
  assert.equal(worst([...nodes, check('db', 'critical', {CheckID: '_service_maintenance:db'})]), 'maintenance')
  assert.deepEqual(failingFirst(['a', 'b', 'c'], () => 'critical', name => name, ['c', 'b']), ['c', 'b', 'a'])
  assert.equal(mostRelevant([failedNode('a'), check('a', 'critical', {ServiceID: 's'})])?.ServiceID, 's')
  const found = (/** @type {string} */ text) => search(nodes, text, n => n.Node, n => n.Status).map(n => n.Node)
  assert.deepEqual(found('WEB 1'), ['web10'])
  assert.deepEqual(found('is:failing'), ['db'])
  assert.deepEqual(found('Status == critical'), ['web10', 'web9', 'db'], 'expressions are left to the agent')
  assert.equal(withFilter('/v1/a?stale', '"v2" in Tags'), '/v1/a?stale&filter=%22v2%22%20in%20Tags')
  assert.equal(withFilter('/v1/a', 'web is:critical'), '/v1/a')
})

test('entries stored by a majority are committed', () => {
  const servers = [server('s1', {LastIndex: 9, Status: 'leader'}), server('s2', {LastIndex: 7}), server('s3', {LastIndex: 3})]
  assert.equal(commitIndex(servers), 7)
  assert.equal(commitIndex(servers.slice(0, 2)), 7)
  assert.equal(logTails(servers, 4).map(log => log.cells.map(cell => cell.state[0]).join('')).join(' '), 'ccuu' + ' ccaa' + ' aaaa')
})

test('round-trip times and map layout', () => {
  const coordinate = (/** @type {number} */ x) => ({Vec: [x, 0, 0], Height: 0.001, Adjustment: 0, Error: 0})
  assert.equal(roundTrip(coordinate(0), coordinate(0.01)).toFixed(4), '0.0120')
  const [a, b, c] = projectToPlane([[0, 0, 0], [0, 2, 0], [0, 4, 0]])
  assert(Math.abs(Math.abs(a[0] - b[0]) - 2) < 1e-6 && Math.abs(Math.abs(a[0] - c[0]) - 4) < 1e-6, 'distances must be preserved')
  assert.deepEqual(rings(0.9).map(r => r.toFixed(1)), ['0.2', '0.4', '0.6', '0.8'])
  assert.deepEqual(projectToPlane([]), [])
  const near = [{x: 0, y: 0}, {x: 20, y: 0}, {x: 40, y: 0}, {x: 500, y: 0}]
  assert.deepEqual(placeLabels(near, near.map(() => 'a name'), 10).map(place => place && place.y), [-12, 20, -12, -12], 'adjacent labels must alternate above and below')
  assert.equal(placeLabels(near.map(() => near[0]), near.map(() => 'a name'), 10).filter(Boolean).length, 4, 'four labels must fit around one point')
})

test('commands can be pasted into a shell', () => {
  assert.equal(quote("it's"), "'it'\\''s'")
  assert.equal(curl(v1`txn`, {method: 'PUT', body: '[1, 2]'}).text, "curl -X PUT --data-raw '[1, 2]' http://127.0.0.1:8500/v1/txn")
  assert.equal(praetor('kv get', 'a b').text, "praetor kv get 'a b'")
})

test('formatting and search ranking', () => {
  assert.equal(joinNames(['a', 'b', 'c', 'd']), 'a, b and 2 more')
  assert.equal(milliseconds('1m2.5s'), 62_500)
  assert.deepEqual([hostPort('2001:db8::7', 443), hostPort('db', 1)], ['[2001:db8::7]:443', 'db:1'])
  assert.equal(milliseconds('500µs'), 0.5)
  assert.equal(duration(7_200_000), '2 h')
  const searchItem = (/** @type {string} */ name) => ({kind: 'kv', name, detail: '', href: ''})
  assert.deepEqual(find([searchItem('config/web'), searchItem('cobweb'), searchItem('web')], 'web').map(p => p.name), ['web', 'config/web', 'cobweb'])
})

test('bytes round-trip through hex, and invalid hex is rejected', () => {
  const bytes = Uint8Array.from({length: 256}, (_, i) => i)
  assert.deepEqual(bytesFrom({text: hexOf(bytes), crlf: false, hex: true}), bytes)
  assert.equal(hexOf(Uint8Array.of(0x89, 0x50)), '89 50')
  assert.deepEqual(['89 5', '0x89', '', 'FF\n00'].map(text => hexError(text) !== ''), [true, true, false, false])
})

test('copied commands write the same bytes as the editor', () => {
  const commands = (/** @type {string} */ text) => writeCommands('a b', new TextEncoder().encode(text), 7, 3).map(command => command.text)
  assert.match(commands("it's")[0], /--data-raw 'it'\\''s'/)
  for (const text of ['@file', '-', 'a\r\nb', '\0']) { // values that a command line would alter
    assert(commands(text).every(command => command.includes(btoa(text))), text)
  }
})

test('the missing permission is parsed from an error', () => {
  assert.deepEqual(missingPermission(`Permission denied: anonymous token lacks permission 'key:read' on "a \\"b\\"". More`), {resource: 'key', access: 'read', name: 'a "b"'})
  assert.deepEqual(missingPermission("lacks permission 'acl:write': no rule"), {resource: 'acl', access: 'write', name: ''})
  assert.equal(missingPermission('ACL not found'), undefined)
})

test('the token form preserves hidden fields and omits the secret', () => {
  const kept = {AccessorID: 'a', Local: true, ExpirationTime: 'soon', TemplatedPolicies: [{TemplateName: 'builtin/dns'}]}
  const typed = new URLSearchParams('description=new&role=r&services=db:dc1,dc2&nodes=n1')
  assert.deepEqual(applyForm('token', {...kept, SecretID: 's', Policies: [{ID: 'p'}]}, typed, 'dc1'), {
    ...kept, Description: 'new', Policies: [], Roles: [{ID: 'r'}],
    ServiceIdentities: [{ServiceName: 'db', Datacenters: ['dc1', 'dc2']}], NodeIdentities: [{NodeName: 'n1', Datacenter: 'dc1'}],
  })
  assert.equal(saveCommands('token', applyForm('token', {}, typed, 'dc1'))[1].text, 'praetor acl token create -description=new -role-id=r -service-identity=db:dc1,dc2 -node-identity=n1:dc1')
})
