package state

// Level is a compatibility level: it identifies the commands and formats that a server
// understands. A release that adds any has a higher level. Servers advertise
// their level through gossip; a server that advertises none is at FirstLevel.
//
// During an upgrade, the servers of a cluster are at different levels. The leader
// rejects a command that requires more than the lowest of those levels, because the
// command would stop the old servers. Code that can fall back to an older command
// checks Status.Level first:
//
//	n1 level 2   n2 level 2   n3 level 1    Status.Level 1: old command
//	n1 level 2   n2 level 2   n3 level 2    Status.Level 2: new command
//
// Applying a command of a higher level (see View.Level) is irreversible: the cluster no
// longer admits older servers.
type Level uint8

// The levels.
const (
	FirstLevel  Level = 1 // the first release
	NewestLevel Level = 6 // this release
)

// introducedAt maps each command feature that the first release lacks to the level that
// introduced it. A key is a CommandKind, a kv.Op, a catalog.Op, a Verb, or another
// typed operation constant.
var introducedAt = map[any]Level{
	kindBackup: BackupLevel, kindACL: ACLLevel, backupMerge: MergeLevel,
	kindStamped: HistoryLevel, kindHistory: HistoryLevel, kindSecurity: SecurityLevel,
}

// featureLevel returns the lowest level that supports all the given command features.
func featureLevel(features ...any) Level {
	required := FirstLevel
	for _, f := range features {
		required = max(required, introducedAt[f])
	}
	return required
}

// commandLevel returns the level that a command needs. The command must have a
// header.
func commandLevel(cmd []byte) Level { return Level(cmd[0]) }

// RequiredLevel returns the lowest level that supports all the given commands.
func RequiredLevel(cmds [][]byte) Level {
	required := FirstLevel
	for _, cmd := range cmds {
		required = max(required, commandLevel(cmd))
	}
	return required
}

// raiseLevel raises the level in the command's header to at least level.
func raiseLevel(cmd []byte, level Level) { cmd[0] = max(cmd[0], byte(level)) }
