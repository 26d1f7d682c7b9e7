// Package cmdtest has helpers for the tests of commands.
package cmdtest
