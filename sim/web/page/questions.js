// Finds the points in a run where the reader can predict what happens next.

/** @typedef {import('../../story/player.js').RunEvent} RunEvent */

/** The run pauses after `askAfter` events, and reveals the answer after `revealAfter` events.
 * @typedef {{askAfter: number, revealAfter: number, text: string, choices: string[], answer: string, explanation: string}} Question */

/** The maximum number of questions per run. */
const maxQuestions = 4

/** @param {RunEvent} e */
const isFault = e => e.kind === 'step' && /^(at \S+ )?(crash|kill|isolate|cut|pause|partition|resign|bounce|clog|dark) /.test(e.text)

/** Returns a question about event i, if the diagram includes its outcome.
 * @param {RunEvent[]} events @param {number} i @returns {Question | undefined} */
function questionAbout(events, i) {
  const e = events[i]
  /** @param {(later: RunEvent) => boolean} isOutcome @param {string} text @param {string[]} choices @param {(outcome: RunEvent) => string} answer */
  const buildQuestion = (isOutcome, text, choices, answer) => {
    const j = events.findIndex((later, k) => k > i && isOutcome(later))
    if (j >= 0) return {askAfter: i + 1, revealAfter: j + 1, text, choices, answer: answer(events[j]), explanation: `${events[j].host} ${events[j].text}.`}
  }
  if (isFault(e)) {
    const servers = new Set(events.flatMap(other => Object.entries(other.states ?? {})).filter(([, state]) => state.Term).map(([name]) => name))
    return buildQuestion(later => later.kind === 'lead', `The scenario runs “${e.text}”. Who wins the next election?`, [...servers].sort(), outcome => outcome.host)
  }
  if (e.kind === 'ask' && (e.text.startsWith('acquire') || events.slice(0, i).some(isFault))) {
    return buildQuestion(later => later.asked === e.id, `${e.host} ${e.text}. Does the request succeed?`, ['Yes', 'No, or unknown'], outcome => outcome.failed ? 'No, or unknown' : 'Yes')
  }
  const suspect = e.label?.match(/^suspects (.+)/)?.[1]
  if (suspect) {
    return buildQuestion(later => later.host === e.host && [`${suspect} is dead`, `${suspect} is alive`].includes(later.label ?? ''),
      `${e.host} suspects ${suspect}. What will it conclude?`, [`${suspect} is alive`, `${suspect} is dead`], outcome => outcome.label ?? '')
  }
}

/** Returns non-overlapping questions about a run. The last one asks how the run ends.
 * @param {RunEvent[]} events @param {string} rule the invariant that the run violates, or '' @returns {Question[]} */
export function questionsAbout(events, rule) {
  const list = []
  for (let i = 0; i < events.length && list.length < maxQuestions - 1; i++) {
    const question = questionAbout(events, i)
    if (!question || question.choices.length < 2) continue
    list.push(question)
    i = question.revealAfter - 1
  }
  const askAfter = list.at(-1)?.revealAfter ?? 1
  if (askAfter >= events.length) return list
  return [...list, {askAfter, revealAfter: events.length, text: 'Do all invariants hold until the end of this run?', choices: ['Yes', 'No'],
    answer: rule ? 'No' : 'Yes', explanation: rule ? `The run violates “${rule}”.` : 'No invariant is violated.'}]
}
