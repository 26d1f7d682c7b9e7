name: revoked-during-trial
about: The only canary is revoked during its trial on a narrow radio. The rollout must not wait for it.
duration: 40m
until_stable: true
world: {profile: narrow}
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 8KiB}
story:
  - {after: leader + 10s, ship: {version: "1.1", first: cart-5, waves: [100%], soak: 2s, min_healthy: 20s, on_silence: hold}}
  - {after: trial 1.1 + 1s, revoke: cart-5}
expect: {active: "1.1", left_behind: 1}
