package keycmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
)

// NewKey returns "starling key".
func NewKey(c *cli.Env) *cobra.Command {
	return cli.Group("key", "List, rotate, back up, renew and cache signing keys",
		keyLs(c), keyBackup(c), keyRotate(c), NewRenew(c), keyNew(c), keyAdd(c), keyRm(c), keyThreshold(c), keyCosign(c), keyPublish(c),
		keyPasswd(c), keyCache(c), keyForget(c), keyHold(c))
}
