package faulttest

// workloads lists everything that users do during a run.
var workloads = []workload{
	{fn: linearizableRegister}, {fn: lockContention}, {fn: readBaseline}, {fn: auditRandomPostconditions},

	{fn: singleKey}, {fn: keyTree}, {fn: largeValues}, {fn: transaction}, {fn: catalogTransaction},
	{fn: longWait, slow: true}, {fn: sessionLocks}, {fn: sessionChecks}, {fn: sessionExpiry, slow: true},
	{fn: keyHistory}, {fn: healthHistory},

	{fn: externalNodes}, {fn: preparedQuery}, {fn: cachedReads}, {fn: cacheAge}, {fn: userEvent},
	{fn: remoteDiscovery, requires: hasTwoDatacenters},
	{fn: inspectCluster}, {fn: coordinates}, {fn: httpDetails}, {fn: watchMetadata}, {fn: watchEvents},
	{fn: aggregateHealth}, {fn: flappingCheck}, {fn: remoteAlias},
	{fn: aclObjects, requires: layout.hasACLs},
	{fn: unreplicatedToken, requires: func(l layout) bool { return l.hasACLs() && hasTwoDatacenters(l) }},
	{fn: agentService}, {fn: serviceChecks}, {fn: probedService}, {fn: expiringCheck},
	{fn: antiEntropy, slow: true}, {fn: criticalService, slow: true},

	{fn: permissions, requires: layout.hasACLs}, {fn: permissions, requires: layout.hasACLs}, {fn: permissions, requires: layout.hasACLs},
	{fn: revocation, requires: layout.hasACLs}, {fn: revocation, requires: layout.hasACLs}, {fn: revokeWatcher, requires: layout.hasACLs},
	{fn: tokenLifecycle, requires: layout.hasACLs}, {fn: agentTokens, requires: layout.hasACLs},
	{fn: privateService, requires: layout.hasACLs},
	{fn: login, requires: layout.hasACLs}, {fn: tokenScope, requires: func(l layout) bool { return l.hasACLs() && hasTwoDatacenters(l) }},
	{fn: defaultToken, requires: func(l layout) bool { return l.hasACLs() && l.DefaultToken }},
	{fn: hiddenDeletions, requires: layout.hasACLs}, {fn: tokenExpiry, requires: layout.hasACLs, slow: true},
}

// visitors are workloads that use connections in unusual ways. They run throughout the
// run, beside the others.
var visitors = []func(*user){watchInUI, watchInUI, halfClose}
