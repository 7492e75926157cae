"""Reads schemas and values from each line, and prints which schema accepts which value.

See oracle_test.go.
"""

import json
import sys

from jsonschema import Draft7Validator
from jsonschema.validators import validator_for


def accepts(schema_text: str, values: list[str]) -> list[bool]:
    """Returns for each value whether the schema accepts it."""
    schema = json.loads(schema_text)
    validator = validator_for(schema, default=Draft7Validator)(schema)
    return [validator.is_valid(json.loads(value)) for value in values]


def main() -> None:
    """Answers each line of the standard input."""
    for line in sys.stdin.buffer:
        trial = json.loads(line)
        print(json.dumps([accepts(text, trial["Values"]) for text in trial["Schemas"]]))


if __name__ == "__main__":
    main()
