package main

import "github.com/urfave/cli/v2"

// commands returns all commands, in the order in which help lists them.
func commands() []*cli.Command {
	return []*cli.Command{
		devCommand(), initCommand(), joinCommand(), startCommand(), runCommand(), containerCommand(), kubernetesCommand(), configCommand(),
		topicCommand(), produceCommand(), consumeCommand(), groupCommand(), clientCommand(), schemaCommand(), txnCommand(), userCommand(), aclCommand(), quotaCommand(), exportCommand(), applyCommand(),
		consoleCommand(), clusterCommand(), nodeCommand(), reassignCommand(), mirrorCommand(), bucketCommand(), metricsCommand(), benchCommand(), storageCommand(), certCommand(), profileCommand(),
		loginCommand(), logoutCommand(), completionCommand(), completeCommand(), versionCommand(), manualCommand(), helpCommand(),
	}
}

// example returns a description for the help text of a command. The description shows the text in
// the parameter lines as an example.
func example(lines string) string { return "Example:\n\n" + lines }
