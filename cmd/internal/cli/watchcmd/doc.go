// Package watchcmd implements "starling watch" and "starling rollout wait".
package watchcmd
