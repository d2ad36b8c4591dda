// Runs before the page's modules. If a module fails to load, for example because the agent is being
// upgraded, this script shows an error in place of the page and retries.

addEventListener('error', () => {
  const placeholder = document.querySelector('.start')
  if (!placeholder || placeholder.matches('[role=alert]')) return
  placeholder.setAttribute('role', 'alert')
  placeholder.textContent = 'The page could not be loaded. Retrying…'
  setTimeout(() => location.reload(), 3000)
}, true)
