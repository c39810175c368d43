package main

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/cmd/internal/cli"
	"github.com/binnacle-project/binnacle/cmd/internal/trying"
	"github.com/binnacle-project/binnacle/gateway"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

func newTry() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "try -c FILE METHOD PATH",
		Short:   "Send one request to a configuration, without opening a port, and explain what happens",
		Long:    "Send one request to a configuration, with this machine's network, variables and files.\n" + trying.Help,
		Example: "  binnacle-gateway try GET '/users/42?full=1' -H 'Authorization: Bearer ${env:TOKEN}'\n  binnacle-gateway try POST /orders -d '{\"sku\": 7}' --save",
	}
	file, flags, output := config(cmd), trying.AddFlags(cmd), cli.AddOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request, err := flags.Request(args, cmd.InOrStdin())
		if err != nil {
			return usageError{err}
		}
		result, err := gateway.Try(cmd.Context(), *file, request)
		if invalid, ok := errors.AsType[*krakendfile.Error](err); ok {
			for _, f := range invalid.Faults {
				fmt.Fprintln(cmd.ErrOrStderr(), f)
			}
			return errFaults
		} else if err != nil {
			return usageError{err}
		}
		if output.JSON() {
			err = json.NewEncoder(cmd.OutOrStdout()).Encode(result)
		} else {
			trying.Print(cmd.OutOrStdout(), result)
		}
		if err != nil || !flags.Save {
			return err
		}
		return flags.SaveExample(cmd.ErrOrStderr(), *file, result)
	}
	return cmd
}
