// Computes which log entries a majority of the servers has stored.

/** @typedef {import('./summary.js').Server} Server */

/** Returns the highest log index that a majority of voters has stored, which survives the failure of
 * any minority (Raft, section 5.4). The leader tracks how far each log matches its own. Once the leader
 * has written an entry in its own term, this is the commit index.
 * @param {Server[]} servers */
export function commitIndex(servers) {
  const lastIndexes = servers.filter(server => server.NodeType === 'voter' || server.Status === 'leader').map(server => server.LastIndex).sort((a, b) => b - a)
  return lastIndexes[Math.floor(lastIndexes.length / 2)] ?? 0
}

/** Returns the tail of each server's log as a row of cells, aligned by index. A cell shows whether the
 * server has the entry and whether it is committed.
 * @param {Server[]} servers @param {number} width @returns {{server: Server, cells: {index: number, state: 'committed' | 'uncommitted' | 'absent'}[], behind: number}[]} */
export function logTails(servers, width) {
  const last = Math.max(0, ...servers.map(server => server.LastIndex))
  const commit = commitIndex(servers)
  const indexes = Array.from({length: Math.min(width, last)}, (_, i) => last - Math.min(width, last) + 1 + i)
  return servers.map(server => ({
    server, behind: last - server.LastIndex,
    cells: indexes.map(index => ({index, state: index > server.LastIndex ? 'absent' : index > commit ? 'uncommitted' : 'committed'})),
  }))
}
