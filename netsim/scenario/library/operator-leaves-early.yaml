name: operator-leaves-early
about: The laptop goes offline during the download and returns minutes later, without causing a failure.
seed: 27
duration: 20m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0", size: 4MiB}
  - {version: "1.1", size: 4MiB, shared: 10%}
story:
  - {after: joined, ship: {version: "1.1", waves: [30%, 100%], prefetch: all, lease: 60s, on_operator_lost: hold}}
  - {after: fetching 1.1 + 1s, leave: operator}
  - {after: fetching 1.1 + 4m, return: operator}
  - {resume: I am back}
expect: {active: "1.1", converge_within: 18m}
