name: paused-canary
about: >-
  The canary is paused when its batch opens, so the leader lists it as offline and another robot
  takes its place. The checker considered the paused robot online, and reported same-cohort.
seed: 105411
duration: 7m53s
fleet:
  - {name: cart, count: 2, model: mk1}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB, variants: [{model: mk1}]}
story:
  - at: 7m
    timeout: 45s
    ship:
      version: "1.1"
      max_failures: 2
      waves: [20%, 50%, 100%]
      soak: 1s
      batch: 100%
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
      window: "06:02-09:00 UTC"
faults:
  - {when: started 1.1, timeout: 8m, for: 22s, pick: leader, pause: {}}
