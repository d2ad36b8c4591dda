// The token that the user signed in with. It is sent in a header, never in a URL.

const key = 'praetor:token'

/** The token's secret, or "". Storage may be blocked by the browser, and is absent in unit tests. */
export const secret = (() => {
  try {
    return sessionStorage.getItem(key) ?? localStorage.getItem(key) ?? ''
  } catch {
    return ''
  }
})()

/** @param {string} [token] @returns {Record<string, string>} */
export const credentials = (token = secret) => (token ? {'X-Consul-Token': token} : {})

/** Switches to another token, or signs out if token is empty. It reloads the page, which clears any
 * data that only the old token could read.
 * @param {string} token @param {boolean} [keep] whether to stay signed in after the tab closes */
export function useToken(token, keep) {
  sessionStorage.removeItem(key)
  localStorage.removeItem(key)
  if (token) (keep ? localStorage : sessionStorage).setItem(key, token)
  location.reload()
}
