// Package rootcmd assembles the command tree, and adds help, shell completion and the files for
// packages.
package rootcmd
