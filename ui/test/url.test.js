// Unit tests of URLs and of the commands that contain them.

import assert from 'node:assert/strict'
import {execFileSync} from 'node:child_process'
import {readdirSync, readFileSync} from 'node:fs'
import {test} from 'node:test'
import {curl, quote} from '../page/copy.js'
import {link, parse} from '../page/route.js'
import {hasDotSegment, v1, withParams, withSlashes} from '../page/url.js'

const withDots = ['.', '..', '../../kv/a', 'a/./b', 'a//..', 'a/../', '../..']
const withoutDots = ['web', '...', 'a/.lock', '%2e%2e', '%2E%2E/a', '..\\..\\a', '/a//b/', 'a?dc=b#c', '100%', 'a\t\n\0', '.\t.', ' ', '数据库']

test('a name reaches its endpoint unchanged', () => {
  for (const name of [...withDots, ...withoutDots]) {
    for (const value of [name, withSlashes(name)]) {
      const path = withParams(v1`a/b/${value}?c=${name}`, {d: name})
      const {pathname, searchParams} = new URL(path, 'http://agent')
      assert.deepEqual([decodeURIComponent(pathname), ...searchParams], ['/v1/a/b/' + name, ['c', name], ['d', name]])
      assert.equal(hasDotSegment(path), withDots.includes(name), name)
      assert.equal(curl(path).text.startsWith('# '), withDots.includes(name), name)
    }
    const {hash} = new URL(link('services', name, {q: name}), 'http://agent/ui/')
    assert.deepEqual(parse(hash), {page: 'services', id: name, query: {q: name}})
  }
})

test('a key keeps its slashes, unless the agent would collapse them', () => {
  assert.deepEqual(['a/b', '/a', 'a///b'].map(key => v1`kv/${withSlashes(key)}`), ['/v1/kv/a/b', '/v1/kv/%2Fa', '/v1/kv/a/%2F/b'])
})

test('empty parameters are omitted', () => {
  assert.equal(withParams(v1`a`, {b: '', c: false, d: undefined, e: true, f: 0}), '/v1/a?e&f=0')
})

test('a copied word has no control characters, and the shell restores them', () => {
  const word = "it's\x1b[201~\u202e1\r\n$HOME"
  assert.match(quote(word), /^[ -~]+$/)
  assert.equal(execFileSync('bash', ['-c', 'printf %s ' + quote(word)], {encoding: 'utf8'}), word)
})

// The type checker rejects a request whose path is not from v1. This finds the ways around it.
test('only url.js builds URLs', () => {
  const directory = new URL('../page/', import.meta.url), found = []
  for (const file of readdirSync(directory, {recursive: true}).sort()) {
    if (!file.endsWith('.js') || file.startsWith('vendor') || file === 'url.js') continue
    const code = readFileSync(new URL(file, directory), 'utf8').replace(/^\s*(\/\/|\*|\/\*\*).*/gm, '')
    const pattern = /\/v1\/|#\/|encodeURI|\bfetch\(|XMLHttpRequest|EventSource|sendBeacon|Path\} \*\/ \(|innerHTML/g
    for (const [text] of code.matchAll(pattern)) found.push(`${file} ${text}`)
  }
  assert.deepEqual(found, ['api.js /v1/', 'api.js fetch(', 'api.js fetch(', 'copy.js /v1/', 'live.js fetch(', 'route.js #/', 'route.js #/'])
})
