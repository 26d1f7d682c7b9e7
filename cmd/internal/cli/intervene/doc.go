// Package intervene performs an operator's interventions for the commands, the web page and the
// terminal tree: pause, resume, roll back, skip, retry, pin, freeze, and commands for programs.
package intervene
