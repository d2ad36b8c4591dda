// Unit tests of diffs and timelines.

import assert from 'node:assert/strict'
import {test} from 'node:test'
import {diffValues, edits} from '../page/diff.js'
import {changesBefore, checkLanes, completeSince, describeChange, instanceLanes, keyChanges, lastTransition, merge, replay, segments} from '../page/history.js'

const bytes = text => new TextEncoder().encode(text)
const numbered = (n, prefix = 'line') => Array.from({length: n}, (_, i) => `${prefix} ${i}`)
const format = ({lines}) => lines.map(({kind, parts: [head, middle, tail]}) => kind + head + (middle && `[${middle}]`) + tail)
const diff = (before, after) => format(diffValues(before === null ? null : bytes(before), after === null ? null : bytes(after)))

test('edits reproduce both sides and keep as many lines as possible', () => {
  const longest = (a, b) => (!a.length || !b.length ? 0 : a[0] === b[0] ? 1 + longest(a.slice(1), b.slice(1)) : Math.max(longest(a.slice(1), b), longest(a, b.slice(1))))
  const lists = Array.from({length: 63}, (_, i) => [...(i + 1).toString(2).slice(1)]) // all lists of up to five binary digits
  for (const a of lists) {
    for (const b of lists) {
      const without = kinds => edits(a, b).filter(line => !kinds.includes(line.kind)).map(line => line.text)
      assert.deepEqual([without('+'), without('-'), without('+-').length], [a, b, longest(a, b)])
    }
  }
})

test('a diff marks what changed and omits distant lines', () => {
  const before = numbered(20).join('\n')
  assert.deepEqual(diff(before, before.replace('line 10', 'lane 10')),
    ['…7 unchanged lines', ' line 7', ' line 8', ' line 9', '-l[i]ne 10', '+l[a]ne 10', ' line 11', ' line 12', ' line 13', '…6 unchanged lines'])
  assert.deepEqual(diff(null, 'a\nb'), ['+a', '+b'])
  assert.deepEqual(diff('a', null), ['-a'])
  assert.deepEqual(diff('a', 'a\n'), [' a', '+'])
  assert.deepEqual(diff('a\r\nb', 'a\nb'), ['-a[␍]', '+a', ' b'])
})

test('binary values are compared as hex dumps', () => {
  const result = diffValues(bytes('ab'), Uint8Array.of(0x61, 0))
  assert(result.binary)
  assert.deepEqual(format(result).map(line => line.replace(/ +/g, ' ')), ['-00000000 61 [62 ab]', '+00000000 61 [00 a.]'])
})

test('the diff of large values is bounded and still shows the change', () => {
  const padding = 'x'.repeat(250_000)
  const [removed, added] = diff(padding + 'old' + padding, padding + 'new' + padding)
  assert(removed.includes('[old]') && added.includes('[new]') && added.length < 1000)
  const replaced = diff(numbered(50_000).join('\n'), numbered(50_000, 'row').join('\n'))
  assert.deepEqual([replaced.length, replaced[200], replaced[401]], [402, '…49800 more removed', '…49800 more added'])
  const scattered = diff(numbered(1500).join('\n'), numbered(1500).map((line, i) => (i % 2 ? line : 'x')).join('\n'))
  assert.deepEqual([scattered.length, scattered.at(-1)], [1001, '…the rest is not shown'])
})

/** Records are numbered by their time in seconds. */
const at = Index => ({Index, Time: new Date(Index * 1000).toISOString()})
const check = (index, Node, From, To, CheckID = 'http') => ({...at(index), Type: To ? 'check' : 'check-removed', Node, ServiceID: CheckID === 'http' ? 'web' : '', CheckID, From, To})
const instance = (index, Node, verb) => ({...at(index), Type: 'service-' + verb, Node, ServiceID: 'web'})
const version = (index, Key, more) => ({...at(index), Key, ...more})
const band = (lane, complete) => segments(lane.series, 0, 100_000, complete).map(s => `${s.from / 1000}-${s.to / 1000} ${s.state}`).join(', ')
const bands = lanes => Object.fromEntries(lanes.map(lane => [lane.name, band(lane)]))

test("an instance's band combines its registration, its checks and its node's checks", () => {
  const events = [
    check(10, 'a', 'passing', 'warning'), check(20, 'a', 'passing', 'critical', 'serfHealth'), check(30, 'a', 'warning', 'passing'), check(40, 'a', 'critical', 'passing', 'serfHealth'),
    instance(50, 'b', 'registered'), check(50, 'b', '', 'critical'), check(60, 'b', 'critical', ''), instance(60, 'b', 'deregistered'), instance(70, 'c', 'deregistered'),
  ].reverse()
  const current = [{Node: 'a', ServiceID: 'web'}, {Node: 'd', ServiceID: 'web'}, {Node: 'd', ServiceID: 'web', CheckID: 'http', Status: 'critical'}, {Node: 'd', ServiceID: 'web2'}]
  assert.deepEqual(bands(instanceLanes(replay(events, current))), {
    'a': '0-10 passing, 10-20 warning, 20-40 critical, 40-100 passing',
    'b': '0-50 absent, 50-60 critical, 60-100 absent',
    'c': '0-70 passing, 70-100 absent',
    'd: web': '0-100 critical', 'd: web2': '0-100 passing',
  })
  assert.deepEqual(bands(checkLanes(replay(events.filter(event => event.Node === 'a'), []))),
    {'web: http': '0-10 passing, 10-30 warning, 30-100 passing', 'serfHealth': '0-20 passing, 20-40 critical, 40-100 passing'})
})

test('a band does not carry a failure over to a later stay on the same node', () => {
  const events = [instance(50, 'a', 'registered'), instance(20, 'a', 'deregistered'), check(10, 'a', 'passing', 'critical', 'serfHealth')]
  const current = [{Node: 'a', ServiceID: 'web'}, {Node: 'a', CheckID: 'serfHealth', Status: 'passing'}]
  assert.deepEqual(bands(instanceLanes(replay(events, current))), {a: '0-10 passing, 10-20 critical, 20-50 absent, 50-100 passing'})
})

test('maintenance is not shown as a failure', () => {
  const events = [check(30, 'a', 'critical', '', '_node_maintenance'), check(20, 'a', 'passing', 'critical'), check(10, 'a', '', 'critical', '_node_maintenance')]
  assert.deepEqual(bands(instanceLanes(replay(events, [{Node: 'a', ServiceID: 'web'}]))), {a: '0-10 passing, 10-30 maintenance, 30-100 critical'})
})

test('a band claims nothing about the time for which records were dropped', () => {
  const [b, a] = checkLanes(replay([check(60, 'web10', 'passing', 'critical'), check(50, 'web1', 'critical', 'passing')], []))
  const truncations = [{...at(30), Subject: 'check http on web1'}]
  assert.equal(band(a, completeSince(a, truncations)), '0-30 unknown, 30-50 critical, 50-100 passing')
  assert.equal(band(b, completeSince(b, truncations)), '0-60 passing, 60-100 critical')
  assert.equal(completeSince(b, [{...at(30), Subject: 'service web'}]), 30_000)
})

test('a check is failing since its last transition, unless the history lags behind', () => {
  const events = [check(30, 'b', 'passing', 'critical'), check(20, 'a', 'warning', 'critical'), check(10, 'a', 'passing', 'warning')]
  assert.equal(lastTransition(events, {Node: 'a', CheckID: 'http', Status: 'critical'}).Index, 20)
  assert.equal(lastTransition(events, {Node: 'a', CheckID: 'http', Status: 'warning'}), undefined)
})

test('the versions of one write form one change to their common folder', () => {
  const changes = keyChanges([version(9, 'app/web/a', {Deleted: true}), version(9, 'app/web2/a', {Deleted: true}), version(8, 'app/x', {Created: true}), version(7, 'a'), version(7, 'ab')])
  assert.deepEqual(changes.map(change => `${change.Key}: ${describeChange(change)}`), ['app/: 2 keys deleted', 'app/x: created', ': 2 keys changed'])
})

test('possible causes are the key changes within an hour before a failure, the closest first', () => {
  const versions = [version(9500, 'after'), version(8000, 'earlier'), version(4990, 'just before'), version(1000, 'long ago'), {Index: 5, Time: null, Key: 'before tracking'}]
  assert.deepEqual(changesBefore([at(9000), at(5000)], versions).map(({Key, gap}) => [Key, gap]), [['just before', 10_000], ['earlier', 1_000_000]])
})

test('the merged list ends where an incomplete list ends', () => {
  const Events = [at(9), at(5)], Versions = [version(7, 'a'), version(3, 'a'), {Index: 1, Time: null, Key: 'a'}]
  assert.deepEqual(merge({Events}, {Versions}).map(entry => entry.Index), [9, 7, 5, 3])
  assert.deepEqual(merge({Events, More: true}, {Versions}).map(entry => entry.Index), [9, 7, 5])
})
