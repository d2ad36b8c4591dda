// Finds the moments of a run at which the reader can predict what comes next.

/** @typedef {import('../../story/player.js').RunEvent} RunEvent */

/** The run stops after `asked` events, and shows the answer after `answered` events.
 * @typedef {{asked: number, answered: number, text: string, choices: string[], answer: string, because: string}} Question */

/** More questions than this would tire the reader. */
const most = 4

/** @param {RunEvent} e */
const isFault = e => e.kind === 'step' && /^(at \S+ )?(crash|kill|isolate|cut|pause|partition|resign|bounce|clog|dark) /.test(e.text)

/** Asks about the event at place i, if its outcome is in the picture.
 * @param {RunEvent[]} events @param {number} i @returns {Question | undefined} */
function about(events, i) {
  const e = events[i]
  /** @param {(later: RunEvent) => boolean} decides @param {string} text @param {string[]} choices @param {(outcome: RunEvent) => string} answer */
  const ask = (decides, text, choices, answer) => {
    const j = events.findIndex((later, k) => k > i && decides(later))
    if (j >= 0) return {asked: i + 1, answered: j + 1, text, choices, answer: answer(events[j]), because: `${events[j].host} ${events[j].text}.`}
  }
  if (isFault(e)) {
    const servers = new Set(events.flatMap(other => Object.entries(other.states ?? {})).filter(([, state]) => state.Term).map(([name]) => name))
    return ask(later => later.kind === 'lead', `The scenario does “${e.text}”. Who wins the next election?`, [...servers].sort(), outcome => outcome.host)
  }
  if (e.kind === 'ask' && (e.text.startsWith('acquire') || events.slice(0, i).some(isFault))) {
    return ask(later => later.asked === e.id, `${e.host} ${e.text}. Does the request succeed?`, ['Yes', 'No, or nobody knows'], outcome => outcome.failed ? 'No, or nobody knows' : 'Yes')
  }
  const suspect = e.label?.match(/^suspects (.+)/)?.[1]
  if (suspect) {
    return ask(later => later.host === e.host && [`${suspect} is dead`, `${suspect} is alive`].includes(later.label ?? ''),
      `${e.host} suspects ${suspect}. What will it conclude?`, [`${suspect} is alive`, `${suspect} is dead`], outcome => outcome.label ?? '')
  }
}

/** Returns questions of which each is answered before the next is asked. The last is about the end.
 * @param {RunEvent[]} events @param {string} rule that the run breaks, or '' @returns {Question[]} */
export function questionsAbout(events, rule) {
  const list = []
  for (let i = 0; i < events.length && list.length < most - 1; i++) {
    const question = about(events, i)
    if (!question || question.choices.length < 2) continue
    list.push(question)
    i = question.answered - 1
  }
  const asked = list.at(-1)?.answered ?? 1
  if (asked >= events.length) return list
  return [...list, {asked, answered: events.length, text: 'Does every rule hold to the end of this run?', choices: ['Yes', 'No'],
    answer: rule ? 'No' : 'Yes', because: rule ? `The run breaks “${rule}”.` : 'No rule is broken.'}]
}
