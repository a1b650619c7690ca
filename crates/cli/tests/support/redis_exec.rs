//! A set under the driver `exec`, with Redis in the part of any other database.

use crate::support::redis_set::Set;

/// The database records each tenure's token in its data.
const DRIVER: &str = r#"set -e
port=$1
r() { redis-cli -e -p "$port" "$@"; }
field() { r info "$1" | tr -d '\r' | sed -n "s/^$2://p"; }
case $2 in
health) [ ! -e hangs ] || sleep 600; r ping; [ "$QUORATE_ROLE" != primary ] || [ "$(field replication role)" = master ] ;;
position) token=$(r get token); echo "$(field server run_id) ${token:-0} $(field replication master_repl_offset)" ;;
demote) r config set min-replicas-to-write 99 ;;
stop_following) r replicaof 127.0.0.1 0 ;;
follow) r replicaof "${QUORATE_PRIMARY%:*}" "${QUORATE_PRIMARY##*:}" ;;
promote) printf 'multi\nreplicaof no one\nconfig set min-replicas-to-write 0\nexec\nset token %s\n' "$QUORATE_TOKEN" | r ;;
read_tail) sed -E 's/.*"end":(\{[^}]*\}).*/{"position":\1,"changes":[{"key":"n","effect":{"add":1},"command":["incr","n"]}]}/' "$QUORATE_INPUT_FILE" >"$QUORATE_OUTPUT_FILE" ;;
merge) cp "$QUORATE_INPUT_FILE" merge.json; echo '{"outcome":"merged"}' >"$QUORATE_OUTPUT_FILE" ;;
esac
"#;

pub(crate) fn prepare() -> Set {
    let set = Set::prepare(3);
    for (n, node) in set.nodes.iter().enumerate() {
        std::fs::write(node.home.join("driver.sh"), DRIVER).unwrap();
        std::fs::write(
            node.home.join("rules.toml"),
            "automatic = true\nrule = [{ keys = 'n', merge = 'add', max = 9 }]",
        )
        .unwrap();
        let names = [
            "health",
            "position",
            "demote",
            "stop_following",
            "follow",
            "promote",
            "read_tail",
            "merge",
        ];
        let commands =
            names.map(|it| format!("exec.{it} = ['sh', 'driver.sh', '{}', '{it}']\n", node.port));
        set.configure_redis(n, "replicaof 127.0.0.1 0\n");
        set.configure_agent(
            n,
            "",
            &format!(
                "ttl = '4s'\nmerge_rules = 'rules.toml'\nexec.address = '127.0.0.1:{}'\n{}",
                node.port,
                commands.concat()
            ),
        );
    }
    set
}
