// Package health finds the problems that a cluster has now, each with its cause and the next step.
// [Get] asks the brokers and assesses their answers. [Assess] only decides, from an
// [operate.Survey]. [WriteProblems] and [TopicProblems] look at single topics.
package health
