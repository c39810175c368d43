package main

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// This file lets the program stand in for KrakenD in Dockerfiles, scripts and charts.

// isKrakenD reports whether a program's name is that of KrakenD.
func isKrakenD(program string) bool { return filepath.Base(program) == "krakend" }

// krakendArgs is noArgs, but takes empty arguments and the level in "--debug 3".
func krakendArgs(cmd *cobra.Command, args []string) error {
	return noArgs(cmd, slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
		return arg == "" || cmd.Flags().Changed("debug") && strings.Trim(arg, "0123456789") == ""
	}))
}
