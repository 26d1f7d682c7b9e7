// Package procenv keeps the variables of a program that embeds the node from the node's child processes.
// Such a program has its settings and secrets in the node's own environment.
package procenv

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
)

// replacedVar holds a JSON object with an entry for each variable that Override has set. The value is the
// one that the variable had before, or null.
const replacedVar = "STARLINGD_REPLACED"

// Override returns env with the given NAME=value pairs in place of those with the same names. A process with
// the resulting environment gets env from Inherited.
func Override(env, variables []string) []string {
	replaced := map[string]*string{}
	for _, kv := range variables {
		name, _, _ := strings.Cut(kv, "=")
		replaced[name] = nil
	}
	var out []string
	for _, kv := range env {
		name, value, _ := strings.Cut(kv, "=")
		if _, isReplaced := replaced[name]; isReplaced {
			replaced[name] = &value
		} else if name != replacedVar {
			out = append(out, kv)
		}
	}
	record, _ := json.Marshal(replaced) // a map of strings always encodes
	return slices.Concat(out, variables, []string{replacedVar + "=" + string(record)})
}

// Inherited returns the environment for a child process.
func Inherited() []string { return restore(os.Environ(), os.Getenv(replacedVar)) }

// restore undoes Override. If the record is damaged, any variable may be a secret, so it returns none.
func restore(env []string, record string) []string {
	var replaced map[string]*string
	if record != "" && json.Unmarshal([]byte(record), &replaced) != nil {
		return []string{}
	}
	env = slices.DeleteFunc(env, func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		_, isReplaced := replaced[name]
		return isReplaced || name == replacedVar
	})
	for _, name := range slices.Sorted(maps.Keys(replaced)) {
		if value := replaced[name]; value != nil {
			env = append(env, name+"="+*value)
		}
	}
	return env
}
