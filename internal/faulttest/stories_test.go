package faulttest

// stories are what users do during a run.
var stories = []story{
	{tell: register}, {tell: freshReads}, {tell: contend}, {tell: boundStaleness}, {tell: readBaseline}, {tell: auditSome},

	{tell: singleKey}, {tell: keyTree}, {tell: largeValues}, {tell: transaction}, {tell: catalogTransaction},
	{tell: longWait, slow: true}, {tell: sessionLocks}, {tell: sessionChecks}, {tell: sessionExpiry, slow: true},

	{tell: externalNodes}, {tell: preparedQuery}, {tell: cachedReads}, {tell: cacheAge}, {tell: userEvent},
	{tell: remoteDiscovery, needs: twoDatacenters},
	{tell: inspectCluster}, {tell: coordinates}, {tell: httpDetails}, {tell: watchMetadata}, {tell: watchEvents},
	{tell: aggregateHealth}, {tell: flappingCheck}, {tell: remoteAlias},
	{tell: aclObjects, needs: layout.acl}, {tell: newTokenElsewhere, needs: func(l layout) bool { return l.acl() && twoDatacenters(l) }},
	{tell: agentService}, {tell: serviceChecks}, {tell: probedService}, {tell: expiringCheck},
	{tell: antiEntropy, slow: true}, {tell: criticalService, slow: true},

	{tell: permissions, needs: layout.acl}, {tell: permissions, needs: layout.acl}, {tell: permissions, needs: layout.acl},
	{tell: revocation, needs: layout.acl}, {tell: revocation, needs: layout.acl}, {tell: revokeWatcher, needs: layout.acl},
	{tell: tokenLifecycle, needs: layout.acl}, {tell: agentTokens, needs: layout.acl}, {tell: privateService, needs: layout.acl},
	{tell: login, needs: layout.acl}, {tell: tokenScope, needs: func(l layout) bool { return l.acl() && twoDatacenters(l) }},
	{tell: defaultToken, needs: func(l layout) bool { return l.acl() && l.DefaultToken }},
	{tell: hiddenDeletions, needs: layout.acl}, {tell: tokenExpiry, needs: layout.acl, slow: true},
}
