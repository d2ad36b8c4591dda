// The color theme, which follows the system setting until the user chooses one.

import {toast} from './components.js'

const key = 'praetor:theme'
const choices = ['light dark', 'dark', 'light']
const names = ['System theme', 'Dark theme', 'Light theme']

/** @param {string} scheme */
const apply = scheme => { document.documentElement.style.colorScheme = scheme }

/** Applies the saved theme. */
export const restoreTheme = () => apply(localStorage.getItem(key) ?? choices[0])

/** Switches to the next theme. */
export function cycleTheme() {
  const next = (choices.indexOf(localStorage.getItem(key) ?? choices[0]) + 1) % choices.length
  localStorage.setItem(key, choices[next])
  apply(choices[next])
  toast(names[next])
}
