// List filters. A filter is either a list of words, which the page matches itself, or an expression
// in the API's filter language, which the agent evaluates.

import {withParams} from './url.js'

/** Reports whether text is a filter expression, such as '"v2" in Service.Tags'.
 * @param {string} text */
export const isExpression = text => /[=!]=|\s(in|contains|matches)\s|\sis\s+(not\s+)?empty/.test(text)

/** Adds a filter parameter to path if text is an expression. Plain words leave path unchanged.
 * @param {import('./url.js').Path} path @param {string} [text] */
export const withFilter = (path, text = '') => withParams(path, {filter: isExpression(text) && text})

/** Returns metadata as words of the form key=value, so that a search finds either part or both.
 * @param {Record<string, string> | null} meta */
export const pairs = meta => Object.entries(meta ?? {}).map(pair => pair.join('='))

/** Returns the items that match every word of the query. A word such as "is:critical" matches the
 * item's state, and "is:failing" matches any state but passing. If the query is an expression, the
 * agent has already filtered the list.
 * @template T @param {T[]} list @param {string} query @param {(item: T) => string} text @param {(item: T) => string} state @returns {T[]} */
export function search(list, query, text, state) {
  const words = isExpression(query) ? [] : query.toLowerCase().split(/\s+/).filter(Boolean)
  if (words.length === 0) return list
  return list.filter(item => {
    const haystack = text(item).toLowerCase()
    return words.every(word => {
      if (!word.startsWith('is:')) return haystack.includes(word)
      const status = word.slice(3)
      return status === 'failing' ? state(item) !== 'passing' : state(item).startsWith(status)
    })
  })
}
