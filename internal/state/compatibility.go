package state

// Level says which commands and formats a server understands. It grows by one
// with each release that adds one. Servers gossip their level; a server that
// gossips none has FirstLevel.
//
// While a cluster is being upgraded, its servers have different levels. A
// command that needs more than the lowest of them must stay out of the log,
// because the old servers would have to stop. The leader refuses such a
// command. Code that can do the same in an older way asks for Status.Level
// first:
//
//	n1 level 2   n2 level 2   n3 level 1    Status.Level 1: the old way
//	n1 level 2   n2 level 2   n3 level 2    Status.Level 2: the new way
//
// Once a command of a higher level has been applied (View.Level), there is no
// way back: the cluster takes in no older server any more.
type Level uint8

// The levels.
const (
	FirstLevel  Level = 1 // the first release
	NewestLevel Level = 4 // this program
)

// introducedAt lists the parts of commands that the first release does not know, with
// the level that introduced them. A key is a CommandKind, a kv.Op, a
// catalog.Op, a Verb, or another operation's typed constant.
var introducedAt = map[any]Level{kindBackup: BackupLevel, kindACL: ACLLevel, backupMerge: MergeLevel}

// levelOf returns the lowest level that knows all these parts of a command.
func levelOf(features ...any) Level {
	required := FirstLevel
	for _, f := range features {
		required = max(required, introducedAt[f])
	}
	return required
}

// commandLevel returns the level that a command needs. The command must have a
// header.
func commandLevel(cmd []byte) Level { return Level(cmd[0]) }

// LevelOf returns the level that all of these commands together need.
func LevelOf(cmds [][]byte) Level {
	required := FirstLevel
	for _, cmd := range cmds {
		required = max(required, commandLevel(cmd))
	}
	return required
}

// raiseLevel makes a command need at least that level.
func raiseLevel(cmd []byte, level Level) { cmd[0] = max(cmd[0], byte(level)) }
