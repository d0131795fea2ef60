# Turns the output of `make -n` into compile_commands.json. The environment variable DIRECTORY names the source tree.
function quoted(text)
{
    gsub(/[\\"]/, "\\\\&", text)
    return "\"" text "\""
}

BEGIN { printf "[" }
sub(/\\$/, "") { begun = begun $0; next }
{ $0 = begun $0; begun = "" }
/ -c -o / {
    sub(/.*; /, "") # what comes before the compiler only makes the directory, and prints a line
    gsub(/\t/, " ")
    gsub(/ -mmem[a-z]*-strategy=[^ ]*/, "") # clangd refuses these options of gcc
    printf "%s\n{\"directory\": %s, \"file\": %s, \"command\": %s}", count++ ? "," : "", quoted(ENVIRON["DIRECTORY"]),
        quoted($NF), quoted($0)
}
END { print "\n]"; exit count == 0 }
