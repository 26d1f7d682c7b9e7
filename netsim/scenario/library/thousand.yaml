name: thousand
about: A thousand carts in a hall with good Wi-Fi install a 256 KiB release in waves.
seed: 1000
duration: 2h
world: {profile: mesh}
fleet:
  - {name: cart, count: 1000}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 256KiB}
story:
  - after: joined
    ship:
      version: "1.1"
      soak: 10m
      wave_soak: 5m
      final_soak: 20m
      min_healthy: 1m
      healthy_deadline: 15m
      silence_deadline: 30m
      install_deadline: 1h
expect: {active: "1.1", max_out_of_service: 250}
