// The parameters of a run, and their encodings as a URL fragment and as a command line.

import {contents} from './contents.js'

/** text is empty for a built-in scenario. from and to delimit the time window to draw, as Go durations.
 * at is the playback position in seconds. */
const defaults = {name: 'my-scenario.txt', seed: '1', bug: '', from: '', to: '', at: '', text: ''}

/** @typedef {typeof defaults} Setup */

const fields = /** @type {(keyof Setup)[]} */ (Object.keys(defaults))

/** @param {string} hash @returns {Setup} */
export function fromHash(hash) {
  const params = new URLSearchParams(hash.slice(1)), setup = {...defaults}
  for (const field of fields) setup[field] = params.get(field) || defaults[field]
  for (const field of /** @type {const} */ (['name', 'bug'])) { // a link may be from an earlier release
    if (Object.hasOwn(contents.renamed, setup[field])) setup[field] = contents.renamed[setup[field]]
  }
  return params.get('name') || setup.text ? setup : {...setup, text: contents.welcome.text ?? ''}
}

/** @param {Setup} setup */
export const toHash = setup => '#' + new URLSearchParams(fields.filter(field => setup[field]).map(field => [field, setup[field]]))

/** Returns the command that reproduces the run in a terminal. @param {Setup} setup */
export const toCommand = ({name, seed, bug}) =>
  `${bug ? `PRAETOR_PLANTED=${bug} planted` : 'sim'} run ${name.replace(/[^\w.-]/g, '_')} -seed ${seed}`

/** Parses a command from the book. Returns undefined unless it runs a known scenario.
 * @param {string} line @param {Map<string, string>} texts scenario texts, by name @returns {Setup | undefined} */
export function fromCommand(line, texts) {
  const words = line.match(/\b(?:sim|planted) run ([^|>;&]+)/)?.[1].trim().split(/[\s=]+/) ?? []
  const name = words.find(word => texts.has(word))
  if (!name) return
  const setup = {...defaults, name, text: texts.get(name) ?? '', bug: line.match(/PRAETOR_PLANTED=(\S+)/)?.[1] ?? ''}
  for (const flag of /** @type {const} */ (['seed', 'from', 'to'])) {
    if (words.includes('-' + flag)) setup[flag] = words[words.indexOf('-' + flag) + 1]
  }
  return /^\d+$/.test(setup.seed) ? setup : undefined // the seed may be a shell variable
}
