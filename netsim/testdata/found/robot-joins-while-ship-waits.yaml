name: robot-joins-while-ship-waits
about: >-
  A robot joins while ship waits for the robots that a completed rollout has left behind. Until its first
  report, the status cannot list them, and ship must not take that for a success.
seed: 104064
duration: 35m
until_stable: true
fleet:
  - {name: cart, count: 3, model: mk1, labels: {zone: a}}
  - {name: tug, model: mk2, labels: {zone: a}}
  - {name: newcomer, count: 2, model: mk1, labels: {zone: a}, late: true}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 300KiB, shared: 90%}
story:
  - after: joined
    timeout: 45s
    ship:
      version: "1.1"
      max_failures: 2
      waves: [50%, 100%]
      soak: 2s
      install_deadline: 30s
      expires: 1m
  - {after: wave 1.1 + 5s, timeout: 45s, invite: {groups: newcomer, over: 20s}}
  - {after: held 1.1, timeout: 45s, resume: approved}
faults:
  - {at: 45s, for: 3m, pick: cart, shifts: {size: 2, length: 1m, overlap: 15s}}
