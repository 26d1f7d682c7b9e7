package install

import (
	"context"
	"time"
)

// Tell runs a command in dir as hooks are run, with input as JSON on its standard input and env beside this
// process's. The error is a *ScriptError; it wraps ErrLater if the command asks to be tried again.
func (l Launcher) Tell(ctx context.Context, argv []string, dir string, env []string, input any, timeout time.Duration) error {
	c := call{name: argv[0], argv: argv, dir: dir, env: env, input: input, timeout: timeout, by: l}
	_, err := c.run(ctx)
	return err
}
