CREATE TABLE account (coins integer NOT NULL CHECK (coins >= 0));
CREATE TABLE charges (key text PRIMARY KEY);
INSERT INTO account VALUES (100);
