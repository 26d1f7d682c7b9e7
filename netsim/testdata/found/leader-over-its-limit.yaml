name: leader-over-its-limit
about: >-
  The leader's Raft traffic alone exceeded max_rate.control, so each of its requests would have waited
  until its timeout, and none was sent. The leader never got the permission for its own update.
seed: 1
duration: 40m
until_stable: true
world: {profile: lan, control: 2KiB}
fleet:
  - {name: cart, count: 5, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 150KiB}
story:
  - after: joined + 20s
    timeout: 30s
    ship:
      version: "1.1"
      brief: true
      waves: [50%, 100%]
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
      waived: no bench
expect: {active: "1.1"}
