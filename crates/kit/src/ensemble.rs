//! Servers that speak ZooKeeper's protocol: those of ZooKeeper itself, or ours.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

use crate::{Layout, Port, Servers, free_ports};

/// ZooKeeper, and the libraries that its server needs but does not declare.
const ARTIFACTS: [(&str, &str, &str); 4] = [
    ("org.apache.zookeeper", "zookeeper", "3.9.7"),
    ("io.dropwizard.metrics", "metrics-core", "4.2.40"),
    ("org.xerial.snappy", "snappy-java", "1.1.10.13"),
    ("commons-cli", "commons-cli", "1.11.0"),
];

/// The timing of ZooKeeper's sample configuration, without the port of its web server.
const SETTINGS: &str = "\
tickTime=2000
initLimit=10
syncLimit=5
maxClientCnxns=0
admin.enableServer=false
clientPortAddress=127.0.0.1
";

/// Lets Maven fetch ZooKeeper, and returns its class path. Leaves two files in `scratch`.
pub fn fetch_zookeeper(scratch: &Path) -> io::Result<String> {
    let dependencies = ARTIFACTS.map(|(group, artifact, version)| {
        format!(
            "<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId>\
             <version>{version}</version></dependency>"
        )
    });
    let project = format!(
        "<project><modelVersion>4.0.0</modelVersion><groupId>local</groupId>\
         <artifactId>zookeeper</artifactId><version>1</version>\
         <dependencies>{}</dependencies></project>",
        dependencies.concat()
    );
    fs::write(scratch.join("pom.xml"), project)?;
    let maven = Command::new("mvn")
        .args(["--batch-mode", "--quiet", "dependency:build-classpath"])
        .arg("-Dmdep.outputFile=class-path")
        .current_dir(scratch)
        .output()
        .map_err(|error| io::Error::new(error.kind(), format!("start mvn: {error}")))?;
    if !maven.status.success() {
        let said = [maven.stdout, maven.stderr].concat();
        let (status, said) = (maven.status, String::from_utf8_lossy(&said));
        return Err(io::Error::other(format!("mvn failed ({status}): {said}")));
    }
    fs::read_to_string(scratch.join("class-path"))
}

/// Servers on 127.0.0.1, each with a third port for ZooKeeper's protocol. Dropping it kills them.
#[derive(Debug)]
pub struct Ensemble {
    /// Their processes, files and other ports.
    pub servers: Servers,
    ports: Vec<Port>,
}

impl Ensemble {
    /// None of them runs yet.
    pub fn new(directory: &Path, count: usize) -> io::Result<Self> {
        Ok(Self {
            servers: Servers::new(Layout::on_loopback(directory, count)?),
            ports: free_ports(count)?,
        })
    }

    /// `HOST:PORT` of each server, for ZooKeeper's clients.
    pub fn addresses(&self) -> Vec<String> {
        self.ports.iter().map(Port::address).collect()
    }

    /// Makes `quorate` run a member.
    pub fn start_quorate(&mut self, at: usize, quorate: &mut Command) -> io::Result<()> {
        self.servers.layout.add_quorate_arguments(at, quorate);
        quorate.args(["--zookeeper-listen", &self.ports[at].address()]);
        self.servers.start(at, quorate)
    }

    /// Makes `java` run a member. Its elections use the layout's port for clients.
    pub fn start_zookeeper(
        &mut self,
        at: usize,
        java: &mut Command,
        class_path: &str,
    ) -> io::Result<()> {
        let members = &self.servers.layout.members;
        let (data, port) = (&members[at].data_dir, self.ports[at].number);
        let mut settings = format!("{SETTINGS}clientPort={port}\ndataDir={}\n", data.display());
        for (id, member) in (1..).zip(members).filter(|_| members.len() > 1) {
            let (_, election) = member.client.rsplit_once(':').expect("it has a port");
            settings += &format!("server.{id}={}:{election}\n", member.peer);
        }
        fs::create_dir_all(data)?;
        fs::write(data.join("myid"), (at + 1).to_string())?;
        fs::write(data.join("zoo.cfg"), settings)?;
        java.args(["-Djava.net.preferIPv4Stack=true", "-cp", class_path])
            .arg("org.apache.zookeeper.server.quorum.QuorumPeerMain")
            .arg(data.join("zoo.cfg"));
        self.servers.start(at, java)
    }

    /// The exit status and the last lines of a server that has ended on its own.
    pub fn last_words(&mut self) -> Option<String> {
        let (server, status) = self.servers.ended()?;
        let log = fs::read_to_string(&server.log).unwrap_or_default();
        let lines = Vec::from_iter(log.lines());
        let said = lines[lines.len().saturating_sub(10)..].join("\n");
        Some(format!("server {} ended ({status}): {said}", server.name))
    }
}
