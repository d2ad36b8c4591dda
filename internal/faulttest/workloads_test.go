package faulttest

// workloads lists everything that users do during a run.
var workloads = []workload{
	{fn: linearizableRegister}, {fn: freshReads}, {fn: lockContention}, {fn: maxStaleReads}, {fn: readBaseline}, {fn: auditSome},

	{fn: singleKey}, {fn: keyTree}, {fn: largeValues}, {fn: transaction}, {fn: catalogTransaction},
	{fn: longWait, slow: true}, {fn: sessionLocks}, {fn: sessionChecks}, {fn: sessionExpiry, slow: true},

	{fn: externalNodes}, {fn: preparedQuery}, {fn: cachedReads}, {fn: cacheAge}, {fn: userEvent},
	{fn: remoteDiscovery, requires: hasTwoDatacenters},
	{fn: inspectCluster}, {fn: coordinates}, {fn: httpDetails}, {fn: watchMetadata}, {fn: watchEvents},
	{fn: aggregateHealth}, {fn: flappingCheck}, {fn: remoteAlias},
	{fn: aclObjects, requires: layout.acl}, {fn: unreplicatedToken, requires: func(l layout) bool { return l.acl() && hasTwoDatacenters(l) }},
	{fn: agentService}, {fn: serviceChecks}, {fn: probedService}, {fn: expiringCheck},
	{fn: antiEntropy, slow: true}, {fn: criticalService, slow: true},

	{fn: permissions, requires: layout.acl}, {fn: permissions, requires: layout.acl}, {fn: permissions, requires: layout.acl},
	{fn: revocation, requires: layout.acl}, {fn: revocation, requires: layout.acl}, {fn: revokeWatcher, requires: layout.acl},
	{fn: tokenLifecycle, requires: layout.acl}, {fn: agentTokens, requires: layout.acl}, {fn: privateService, requires: layout.acl},
	{fn: login, requires: layout.acl}, {fn: tokenScope, requires: func(l layout) bool { return l.acl() && hasTwoDatacenters(l) }},
	{fn: defaultToken, requires: func(l layout) bool { return l.acl() && l.DefaultToken }},
	{fn: hiddenDeletions, requires: layout.acl}, {fn: tokenExpiry, requires: layout.acl, slow: true},
}
