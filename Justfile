# kraftgo: recipes are conveniences; each does what the README's commands do, or more of it. They need just 1.27 or later.

[private]
default:
    @just --list --unsorted

# a broker in a temporary directory
dev *ARGS:
    go run ./cmd/kraftgo dev {{ARGS}}

# build the static binary into bin/ (go.mod says what the tag leaves out)
build:
    CGO_ENABLED=0 go build -trimpath -tags urfave_cli_no_docs -ldflags="-s -w" -o bin/kraftgo ./cmd/kraftgo

# the tests of the first tier
test *ARGS:
    go test -vet=off {{ARGS}} ./...

# formatting, vet, staticcheck, the rules for the source tree
check:
    .ci/run tree
    go test ./cmd/tidy

# the concurrent packages under the race detector
race:
    .ci/run race
    .ci/verify race

# what must pass before a change lands, or some of its steps; 'just ci --list' names them
ci *STEPS:
    .ci/run {{STEPS}}

# the slower checks that CI leaves out, or some of them; 'just verify --list' names them
verify *STEPS:
    .ci/verify {{STEPS}}

# the search for new faults, or some of its steps; 'just soak --list' names them
soak *STEPS:
    .ci/soak {{STEPS}}

# a simulation, faults on real nodes, other clients or a check of a release: NAME [VARIABLE=VALUE...]; 'just scenario' lists them
scenario *ARGS:
    .ci/scenario {{ARGS}}

# a benchmark with a fresh binary; 'just bench' lists them, and 'just bench NAME -h' has the flags of one
bench NAME="--list" *FLAGS: build
    go run ./cmd/bench {{NAME}} -kraftgo bin/kraftgo {{FLAGS}}

# programs for all systems, Debian packages, and the files for containers and Kubernetes, in dist/
release *ARGS:
    go run ./cmd/release {{ARGS}} dist

# known vulnerabilities in the code that kraftgo calls (needs access to vuln.go.dev)
vulns:
    go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
